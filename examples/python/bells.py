#!/usr/bin/env python3
"""Uses Carillon from Python, over NATS and without a package:

    python3 examples/python/bells.py 127.0.0.1 7421

It stops at the first failure. A service also retries, and moves to another host: see the five rules in docs/nats.md.
With the package nats-py, pass `timeout=3` to `request`, and check `Carillon-Code` as here: it returns an error like a success.
"""
import json
import socket
import sys
import uuid


class StoreError(Exception):
    def __init__(self, headers, problem):
        super().__init__(problem['detail'])
        self.headers, self.code, self.outcome = headers, problem['code'], problem.get('outcome')


class Nats:
    """Just enough of the NATS protocol for one request after the other."""

    def __init__(self, host, port):
        self.stream = socket.create_connection((host, port), timeout=10).makefile('rwb')
        self.stream.readline()  # INFO
        self.inbox = f'_INBOX.{uuid.uuid4().hex}'  # Clients that share an inbox would get each other's replies.
        self.send(b'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\n' + f'SUB {self.inbox} 1\r\n'.encode())

    def send(self, data):
        self.stream.write(data)
        self.stream.flush()

    def request(self, subject, payload=b'', headers=None):
        head = 'NATS/1.0\r\n' + ''.join(f'{name}: {value}\r\n' for name, value in (headers or {}).items()) + '\r\n'
        self.send(f'HPUB {subject} {self.inbox} {len(head)} {len(head) + len(payload)}\r\n{head}'.encode() + payload + b'\r\n')
        while not (line := self.stream.readline()).startswith(b'HMSG'):
            if not line or line.startswith(b'-ERR'):
                raise ConnectionError(line.decode() or 'the server has closed the connection')
            if line.startswith(b'PING'):
                self.send(b'PONG\r\n')
        head_size, size = map(int, line.split()[-2:])
        body = self.stream.read(size + 2)[:-2]
        if len(body) < size:
            raise ConnectionError('the reply was cut off')
        status, *lines = body[:head_size].decode().split('\r\n')
        if status.startswith('NATS/1.0 503'):
            raise ConnectionError(f'no host listens on {subject}')
        reply = dict(line.split(': ', 1) for line in lines if ': ' in line)
        if 'Carillon-Code' in reply:
            raise StoreError(reply, json.loads(body[head_size:]))
        return reply, body[head_size:]


def read(key):
    """Returns the sounds of all siblings, and their context. A plain get has the same context, but only the newest value."""
    try:
        reply, body = nats.request(f'carillon.kv.get.default.{key}', headers={'Carillon-Accept': 'siblings'})
    except StoreError as error:
        if error.code != 'not_found':
            raise
        reply, body = error.headers, '[]'
    values = [sibling['value'] for sibling in json.loads(body)]
    if not all(isinstance(value, list) for value in values):
        raise TypeError(f'a value of {key} is not a list in JSON')
    return {sound for value in values for sound in value}, reply.get('Carillon-Context')


def write(key, sounds, context):
    """Replaces the values that were read with this context. One that was written since stays, as a sibling."""
    headers = {'Content-Type': 'application/json', **({'Carillon-Context': context} if context else {})}
    nats.request(f'carillon.kv.put.default.{key}', json.dumps(sorted(sounds)).encode(), headers)


nats = Nats(sys.argv[1], int(sys.argv[2]))

# Two writers have read the same value, and each adds a sound.
sounds, context = read('bell-python')
write('bell-python', sounds | {'ding'}, context)
write('bell-python', sounds | {'dong'}, context)

# The next writer merges both.
sounds, context = read('bell-python')
write('bell-python', sounds | {'dang'}, context)
reply, value = nats.request('carillon.kv.get.default.bell-python')
print(json.loads(value), 'versions:', reply['Carillon-Siblings'])

nats.request('carillon.kv.delete.default.bell-python')
print('after the delete:', sorted(read('bell-python')[0]))
