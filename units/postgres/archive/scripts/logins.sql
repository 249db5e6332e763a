-- This prints the statements that give restored data the present logins of set-url and set-login.
-- Otherwise a restore would lock the applications out, and bring back passwords that were replaced.
\set pattern '^([a-z][a-z0-9-]*)_[0-9]{10}(_extra_url|_url)?$'

SELECT format($$SELECT format('ALTER ROLE %%I NOLOGIN PASSWORD NULL', rolname) FROM pg_roles WHERE rolname ~ %L \gexec$$, :'pattern');

SELECT format($$
  SELECT 'CREATE ROLE %2$I' WHERE to_regrole('%2$I') IS NULL \gexec
  SELECT 'CREATE ROLE %1$I IN ROLE %2$I' WHERE to_regrole('%1$I') IS NULL \gexec
  ALTER ROLE %1$I LOGIN PASSWORD %3$L;
  ALTER ROLE %1$I SET role = %2$L;$$, rolname, substring(rolname FROM :'pattern'), rolpassword)
FROM pg_authid WHERE rolcanlogin AND rolname ~ :'pattern';
