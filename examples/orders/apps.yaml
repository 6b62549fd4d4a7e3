# start.ts writes db.uri, and then runs these programs with `spillway up`.
postgres: { uriFile: db.uri }
apps:
  - name: shop
    labels: { app: shop }
    command: [node, shop.ts]
    replicas: 2
    port: 8090
  - name: mailer
    labels: { app: mailer }
    command: [node, mailer.ts]
