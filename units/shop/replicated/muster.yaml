# This overlay puts the shop on units/postgres, which also makes the dumps: musterctl apply shop shop/replicated
units:
  shop-db: inactive
  shop-dump: inactive
  shop-dump.timer: inactive
