# A small shop for the tests of the console. One of its mailers has a wrong password.
apps:
  - name: web
    labels: { app: web }
    # The tests add the jobs, through the sockets of its sidecars.
    command:
      - node
      - --eval
      - http.createServer((_, response) => response.end()).listen(process.env.PORT, "127.0.0.1")
    replicas: 2
    port: 8080
  - name: mailer
    labels: { app: mailer }
    command: [node, mailer.ts]
    replicas: 2
  - name: mailer-eu
    labels: { app: mailer }
    command: [node, mailer.ts, --wrong-password]
