# Flask-Limiter, which counts requests in Redis.
import logging
import sys
from flask import Flask
from flask_limiter import Limiter
from flask_limiter.util import get_remote_address

app = Flask("app")
logging.disable(logging.CRITICAL)
limiter = Limiter(get_remote_address, app=app, storage_uri=f"redis://127.0.0.1:{sys.argv[1]}", headers_enabled=False)


@app.route("/")
@limiter.limit("3 per hour")
def index():
    return "welcome"


@app.route("/elastic")
@limiter.limit("2/day")
def elastic():
    return "welcome"


for _ in sys.stdin:
    with app.test_client() as client:
        print([client.get("/").status_code for _ in range(5)], [client.get("/elastic").status_code for _ in range(3)])
    print(limiter.storage.check())  # reset() calls KEYS in a script, which the store refuses
    print(".", flush=True)
