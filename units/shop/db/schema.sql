-- The whole file runs again after each change, while the old web servers still work. So it only
-- adds what is missing.
CREATE TABLE IF NOT EXISTS orders (
  id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  product text NOT NULL
);
ALTER TABLE orders ADD COLUMN IF NOT EXISTS shipped_by text;
ALTER TABLE orders ADD COLUMN IF NOT EXISTS idempotency_key text UNIQUE;
