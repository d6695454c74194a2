#!/usr/bin/env python3
"""Uses Carillon from Python, over NATS and without a package:

    python3 examples/python/bells.py 127.0.0.1 7421

With the package nats-py, `await connection.request('carillon.kv.get.default.bell')` does the same as `request` here.
"""
import json
import socket
import sys


class Nats:
    """Just enough of the NATS protocol for one request after the other."""

    def __init__(self, host, port):
        self.stream = socket.create_connection((host, port), timeout=10).makefile('rwb')
        self.stream.readline()  # INFO
        self.send(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB _INBOX.python 1\r\n')

    def send(self, data):
        self.stream.write(data)
        self.stream.flush()

    def request(self, subject, payload=b'', headers=None):
        head = 'NATS/1.0\r\n' + ''.join(f'{name}: {value}\r\n' for name, value in (headers or {}).items()) + '\r\n'
        self.send(f'HPUB {subject} _INBOX.python {len(head)} {len(head) + len(payload)}\r\n{head}'.encode() + payload + b'\r\n')
        while not (words := self.stream.readline().split())[0].endswith(b'MSG'):
            if words[0] == b'PING':
                self.send(b'PONG\r\n')
        body = self.stream.read(int(words[-1]) + 2)[:-2]
        head_size = int(words[-2]) if words[0] == b'HMSG' else 0
        lines = body[:head_size].decode().split('\r\n')[1:]
        reply = dict(line.split(': ', 1) for line in lines if ': ' in line)
        if 'Nats-Service-Error' in reply:
            raise LookupError(reply['Nats-Service-Error'])
        return reply, body[head_size:]


nats = Nats(sys.argv[1], int(sys.argv[2]))
as_json = {'Content-Type': 'application/json'}

nats.request('carillon.kv.set.default.bell-python', json.dumps({'sound': 'ding'}).encode(), as_json)
reply, value = nats.request('carillon.kv.get.default.bell-python')
print(json.loads(value))

# A set replaces any value. A put replaces only what its context has read: a concurrent change would stay, as a sibling.
changed = {**json.loads(value), 'sound': 'dong'}
nats.request('carillon.kv.put.default.bell-python', json.dumps(changed).encode(), {**as_json, 'Carillon-Context': reply['Carillon-Context']})
reply, value = nats.request('carillon.kv.get.default.bell-python')
print(json.loads(value), 'versions:', reply['Carillon-Siblings'])

nats.request('carillon.kv.delete.default.bell-python')
try:
    nats.request('carillon.kv.get.default.bell-python')
except LookupError as error:
    print('deleted:', error)
