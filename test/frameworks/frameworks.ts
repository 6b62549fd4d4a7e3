/**
 * The applications in apps/. Each is the same shop, written with another framework:
 *
 * - `/form` stores a CSRF token in the session, and returns it.
 * - `/sign-in?user=&token=` checks the token, and gives the session a new id and the user.
 * - `/me` returns the user or `nobody`, and the cart.
 * - `/add?item=` appends to the cart. With `wait=URL` it fetches this URL after it has read the
 *   session, and before it saves it.
 * - `/sign-out` ends the session.
 */
import { pipInstall } from "./install.ts";

/** One way in which an application stores its sessions. */
export interface Framework {
  readonly name: string;
  /** Its folder in apps/. */
  readonly app: string;
  /** A shell command that installs what Debian's packages do not have. @default none */
  readonly install?: string;
  /** A shell command that serves at `$PORT`. */
  readonly serve: string;
  /** Where the user is in a stored session. @default nowhere that Spillway can read */
  readonly tagPath?: string;
  /** It locks a session during each request. @default false */
  readonly locks?: boolean;
  /** It keeps the cookie's id when the session is gone. @default false */
  readonly reusesIds?: boolean;
}

const express = {
  app: "express",
  // The older connect-redis asks for no other peers than the newer one, but for older versions.
  install: "npm ci --legacy-peer-deps --ignore-scripts --no-audit --no-fund",
  tagPath: "$.user",
};
const gunicorn =
  ".venv/bin/python -m gunicorn --bind 127.0.0.1:$PORT --threads 4 --no-control-socket";
const servePhp = "PHP_CLI_SERVER_WORKERS=4 php -d display_errors=0 -S 127.0.0.1:$PORT shop.php";
const withIni = (files: string) => `mkdir -p ini && cp ${files} ini`;
const php = { app: "php", serve: `PHP_INI_SCAN_DIR=:ini ${servePhp}`, tagPath: "$.user" };
const laravel = {
  app: "laravel",
  install: "mkdir -p bootstrap/cache",
  tagPath: "$.login_web_59ba36addc2b2f9401580f014c7f58ea4e30989d",
  reusesIds: true,
};
const scs = { app: "scs", install: "go build -buildvcs=false -o shop ." };

/** The benchmark and the test on real pods use this one too. */
export const django: Framework = {
  name: "Django",
  app: "django",
  install: pipInstall,
  serve: `DJANGO_SETTINGS_MODULE=settings ${gunicorn} 'django.core.wsgi:get_wsgi_application()'`,
  tagPath: "$._auth_user_id",
};

export const frameworks: readonly Framework[] = [
  { name: "connect-redis with node-redis", ...express, serve: "node shop.mjs node-redis" },
  { name: "connect-redis with ioredis", ...express, serve: "node shop.mjs ioredis" },
  django,
  {
    name: "Flask-Session",
    app: "flask",
    install: pipInstall,
    serve: `${gunicorn} shop:app`,
    tagPath: "$.user",
  },
  { name: "phpredis", ...php, install: withIni("sessions.ini"), reusesIds: true },
  { name: "phpredis with locks", ...php, install: withIni("*.ini"), reusesIds: true, locks: true },
  { name: "Laravel", ...laravel, serve: servePhp },
  { name: "Laravel with locks", ...laravel, serve: `BLOCK=1 ${servePhp}`, locks: true },
  { name: "Symfony", app: "symfony", serve: servePhp, tagPath: "$._sf2_attributes.user" },
  { name: "Rails with its cache store", app: "rails", serve: "ruby shop.rb cache-store" },
  { name: "Rails with redis-actionpack", app: "rails", serve: "ruby shop.rb redis-actionpack" },
  { name: "scs with redigo", ...scs, serve: "./shop redigo" },
  { name: "scs with go-redis", ...scs, serve: "./shop go-redis" },
  {
    name: "Spring Session",
    app: "spring",
    install:
      "mvn --batch-mode --quiet dependency:copy-dependencies -DoutputDirectory=jars && " +
      "javac --release 25 -parameters -cp 'jars/*' -d classes shop.java",
    serve: "java -XX:TieredStopAtLevel=1 -cp 'classes:jars/*' shop.Shop",
    tagPath: "sessionAttr:user",
  },
];

/** The flags of oauth2-proxy, which has a test of its own. */
export const oauth2Flags =
  '--session-store-type=redis --redis-connection-url="$SPILLWAY_REDIS_URL?read_timeout=15s"';
