#!/usr/bin/env python3
"""A shop in Python that misses no mail, without a package. Run the last three commands in terminals of their own:

    npx carillon bucket set shop type=consistent jobs=on
    python3 examples/python/shop.py mail 8025
    npx carillon jobs forward mail --bucket shop --to http://127.0.0.1:8025
    python3 examples/python/shop.py place http://127.0.0.1:7071 http://127.0.0.1:7072 http://127.0.0.1:7073

Kill the forwarder or a host meanwhile, and start it again: all 600 mails are still sent.
"""
import json
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPException
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.error import HTTPError
from urllib.request import ProxyHandler, Request, build_opener

ORDERS = 600
TRIES_MAX = 100
direct = build_opener(ProxyHandler({}))


def place(hosts, number):
    """Stores an order and its mail in one write. With `create`, it is safe to repeat that at another host."""
    key = f'order-{number}'
    body = json.dumps({
        'op': 'write',
        'key': key,
        'create': True,
        'value': {'status': 'placed'},
        'jobs': {'mail': {'data': {'to': f'customer-{number}@example.com'}}},
    }).encode()
    for turn in range(number, number + TRIES_MAX):
        request = Request(f'{hosts[turn % len(hosts)]}/api/v1/buckets/shop/jobs', body, {'Content-Type': 'application/json'})
        try:
            direct.open(request, timeout=10).close()
            return key
        except HTTPError as error:
            if error.code == 409:  # An earlier try has stored it.
                return key
            if error.code < 500 and error.code != 429:
                sys.exit(json.load(error)['detail'])
        except (OSError, HTTPException):
            pass  # This host is down.
        time.sleep(0.2)
    sys.exit(f'no host has confirmed {key}')


class Mailer(BaseHTTPRequestHandler):
    """Gets each job from the forwarder, and prints its mail. A real one would pass the id on to its mail provider."""

    sent = set()
    lock = threading.Lock()

    def do_POST(self):
        job = json.loads(self.rfile.read(int(self.headers['Content-Length'])))
        address = job['data']['to']
        if '@' not in address:
            return self.answer(422, f'{address} is not an address')  # No retry can help, so the job is parked.
        with self.lock:
            if job['id'] not in self.sent:  # A job may come twice, with the same id.
                print(f'mail to {address}: {job["key"]} is placed', flush=True)
                self.sent.add(job['id'])
        self.answer(200, 'sent')

    def answer(self, status, text):
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(text.encode())


class MailServer(ThreadingHTTPServer):
    request_queue_size = 64  # The forwarder sends 16 jobs at once.


if len(sys.argv) == 3 and sys.argv[1] == 'mail':
    server = MailServer(('127.0.0.1', int(sys.argv[2])), Mailer)
    print(f'taking jobs at http://127.0.0.1:{server.server_port}', flush=True)
    server.serve_forever()
elif len(sys.argv) >= 3 and sys.argv[1] == 'place':
    with ThreadPoolExecutor(8) as pool:
        for placed in pool.map(lambda number: place(sys.argv[2:], number), range(ORDERS)):
            print(f'placed {placed}', flush=True)
else:
    sys.exit(__doc__)
