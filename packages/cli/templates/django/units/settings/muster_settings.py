"""The settings of the project, with the changes that production needs."""

import os
from importlib import import_module
from pathlib import Path

_own = import_module(os.environ["DJANGO_PACKAGE"] + ".settings")
globals().update({name: value for name, value in vars(_own).items() if name.isupper()})
_state = Path(os.environ["STATE_DIRECTORY"])

DEBUG = False
SECRET_KEY = Path(os.environ["CREDENTIALS_DIRECTORY"], "secret-key").read_text().strip()

# The proxy passes on only the hosts of Route=, and sets this header itself.
ALLOWED_HOSTS = ["*"]
SECURE_PROXY_SSL_HEADER = ("HTTP_X_FORWARDED_PROTO", "https")
SESSION_COOKIE_SECURE = CSRF_COOKIE_SECURE = True

for _alias, _database in _own.DATABASES.items():
    if _database.get("ENGINE", "").endswith("sqlite3"):
        _database["NAME"] = _state / f"{_alias}.sqlite3"
    elif _database and os.environ.get("MUSTER_ENV") not in (None, os.environ.get("OWN_DATABASE")):
        # The migrations of an environment would otherwise change production's tables.
        raise SystemExit(
            f"the database {_alias} may be production's: give this environment its own, "
            f"and add Environment=OWN_DATABASE={os.environ['MUSTER_ENV']} in its layer"
        )
MEDIA_ROOT = _state / "media"

STATIC_ROOT = Path(os.environ["CACHE_DIRECTORY"], "static")
_whitenoise = "whitenoise.middleware.WhiteNoiseMiddleware"
if _whitenoise not in _own.MIDDLEWARE:
    MIDDLEWARE = [*_own.MIDDLEWARE[:1], _whitenoise, *_own.MIDDLEWARE[1:]]

# Without DEBUG, Django would only send errors by e-mail.
if not hasattr(_own, "LOGGING"):
    LOGGING = {
        "version": 1,
        "disable_existing_loggers": False,
        "handlers": {"journal": {"class": "logging.StreamHandler"}},
        "root": {"handlers": ["journal"], "level": "WARNING"},
    }
