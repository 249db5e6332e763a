"""The settings of the project, with the changes that production needs."""

import os
from importlib import import_module
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

_key = Path(os.environ["CREDENTIALS_DIRECTORY"], "secret-key").read_text().strip()
# The project's own settings may fail without one of these variables.
os.environ.setdefault("SECRET_KEY", _key)
os.environ.setdefault("DJANGO_SECRET_KEY", _key)

_own = import_module(os.environ["DJANGO_OWN_SETTINGS"])
globals().update({name: value for name, value in vars(_own).items() if name.isupper()})
_state = os.environ.get("STATE_DIRECTORY")

DEBUG = False
SECRET_KEY = _key

# The proxy passes on only the hosts of Route=, and sets this header itself.
ALLOWED_HOSTS = ["*"]
SECURE_PROXY_SSL_HEADER = ("HTTP_X_FORWARDED_PROTO", "https")
SESSION_COOKIE_SECURE = CSRF_COOKIE_SECURE = True

DATABASES = getattr(_own, "DATABASES", {})
_url = urlsplit(os.environ.get("DATABASE_URL", ""))
_backend = {"postgres": "postgresql", "postgresql": "postgresql", "mysql": "mysql"}.get(_url.scheme)
if _backend:
    _default = DATABASES.setdefault("default", {})
    # An engine for the same server, such as PostGIS, stays with its options.
    if _backend not in _default.get("ENGINE", "").replace("postgis", "postgresql"):
        _default.update(ENGINE=f"django.db.backends.{_backend}", OPTIONS={})
    _default.update(
        NAME=unquote(_url.path[1:]),
        USER=unquote(_url.username or ""),
        PASSWORD=unquote(_url.password or ""),
        HOST=_url.hostname or "",
        PORT=_url.port or "",
        OPTIONS={**_default.get("OPTIONS", {}), **dict(parse_qsl(_url.query))},
    )

_environment = os.environ.get("MUSTER_ENV")
for _alias, _database in DATABASES.items():
    if _database.get("ENGINE", "").endswith("sqlite3"):
        if _state:
            _database["NAME"] = Path(_state, f"{_alias}.sqlite3")
    elif _database and _environment not in (None, os.environ.get("OWN_DATABASE")):
        # The migrations of an environment would otherwise change production's tables.
        _host = _database.get("HOST") or ""
        if not (_host.startswith(f"{_environment}-") and _host.split(".")[-1] == "muster"):
            raise SystemExit(
                f"the database {_alias} may be production's: give this environment its own, "
                f"and add Environment=OWN_DATABASE={_environment} in its overlay"
            )
if _state:
    MEDIA_ROOT = Path(_state, "media")

# The web servers of one machine share the cache directory, but may run different versions.
STATIC_ROOT = Path(os.environ["CACHE_DIRECTORY"], "static" + os.environ.get("PORT", ""))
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
