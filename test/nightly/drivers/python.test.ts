/** The Python examples of docs/jobs/postgres-libraries.md, with the real libraries. */
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { beforeAll, expect, test } from "vitest";
import { schemaSql } from "../../../sidecar/work/postgres/index.ts";
import { install, pipInstall } from "../../frameworks/install.ts";
import { writeFiles } from "../../support/mail-queue.ts";
import { pythonPath } from "../../support/python.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { top } from "../../tidy/tree.ts";
import { fileOf } from "../stacks/application.ts";
import { librariesPage, shopDatabases } from "./shop-database.ts";

const shopHead = `
import asyncio, inspect, os, spillway
from typing import Any
url, loop = os.environ["DATABASE_URL"], asyncio.new_event_loop()
def wait(it): return loop.run_until_complete(it) if inspect.isawaitable(it) else it`;

const sqlAlchemy = (driver: string, create: string, demand: string) => `
from sqlalchemy import create_engine, make_url, orm, text
from sqlalchemy.ext.asyncio import create_async_engine
class Base(orm.DeclarativeBase): pass
class Order(Base):
    __tablename__ = "orders"
    email: orm.Mapped[str] = orm.mapped_column(primary_key=True)
mails = spillway.${demand}[Any, Any]("mails")
engine = ${create}(make_url(url).set(drivername="postgresql+${driver}"))
connection = wait(engine.connect())
outside = [engine, wait(engine.execution_options(isolation_level="AUTOCOMMIT").connect())]
def migrate(sql): wait(connection.execute(text(sql))), wait(connection.commit())`;

/** Each is the module `shop` of the example that its first word names. */
const shops = {
  "sqlalchemy on psycopg": sqlAlchemy("psycopg", "create_engine", "Demand"),
  "sqlalchemy_async on psycopg": sqlAlchemy("psycopg", "create_async_engine", "AsyncDemand"),
  "sqlalchemy_async on asyncpg": sqlAlchemy("asyncpg", "create_async_engine", "AsyncDemand"),
  asyncpg: `
import asyncpg
mails = spillway.AsyncDemand[Any, Any]("mails")
pool = wait(asyncpg.create_pool(url, min_size=1, loop=loop))
connection, outside = wait(pool.acquire()), [pool, wait(pool.acquire())]
def migrate(sql): wait(pool.execute(sql)), wait(connection.execute("begin"))`,
  django: `
import django, django.conf, psycopg.conninfo
from django.db import connections, migrations, models
parts = {name.upper(): it for name, it in psycopg.conninfo.conninfo_to_dict(url).items()}
database = {"ENGINE": "django.db.backends.postgresql", "NAME": parts["DBNAME"], **parts}
django.conf.settings.configure(DATABASES={"default": database, "unused": database})
django.setup()
connection = connections["default"]
class Order(models.Model):
    email = models.TextField(primary_key=True)
    class Meta: app_label, db_table = "shop", "orders"
mails, outside = spillway.Demand[Any, Any]("mails"), [connection, connections["unused"]]
def migrate(sql):
    with connection.schema_editor() as editor:
        migrations.RunSQL(sql).database_forwards("shop", editor, None, None)`,
};

const program = `
from unittest import TestCase
from shop import *
from order import order

raises = TestCase().assertRaisesRegex
with raises(spillway.SpillwayError, "NOT_CONFIGURED"): wait(order("ann"))
migrate(open("schema.sql").read())
for it in outside:
    with raises((TypeError, ValueError), "transaction"): wait(mails.add_in_transaction(it, 1))
wait(order("ann"))
with raises(Exception, "orders_email_check"): wait(order("bob"))

if hasattr(connection, "set_autocommit"): connection.set_autocommit(False)
other = spillway.AsyncDemand if isinstance(mails, spillway.Demand) else spillway.Demand
with raises(TypeError, "asynchronous"): wait(other("mails").add_in_transaction(connection, 1))
options = dict(priority=0, delay_seconds=1.5, deadline_seconds=60, idempotency_key="i")
add = lambda request: wait(mails.add_in_transaction(connection, request, **options)).id
assert add("é %s $1") == add("é %s $1")
with raises(spillway.SpillwayError, "IDEMPOTENCY_CONFLICT"): add("another")
os._exit(0)`;

const newDatabase = shopDatabases();
const mypy = ["-m", "mypy", "--ignore-missing-imports", "--follow-imports=silent"];
const schema = schemaSql({ demands: ["mails"] });
let libraries: string;

beforeAll(async () => {
  libraries = await install("test/nightly/drivers/python-libraries", pipInstall);
}, 900_000);

test.for(Object.entries(shops))(
  "%s commits and rolls back a job, is refused without a transaction, and passes mypy",
  async ([name, shop]) => {
    const { variables, expectOnlyAnn } = await newDatabase();
    const cwd = temporaryFolder();
    const python = join(libraries, ".venv/bin/python");
    const order = fileOf(librariesPage, `${name.split(" ")[0]}_order.py`);
    writeFiles(cwd, { "shop.py": shopHead + shop, "order.py": order, "schema.sql": schema });
    const env = { ...process.env, ...variables, PYTHONPATH: join(top, "clients/python/src") };
    const run = (file: string, args: string[]) => promisify(execFile)(file, args, { cwd, env });
    await run(python, ["-c", program]);
    await expectOnlyAnn();

    const paths = ["--python-executable", python, "--cache-dir", join(libraries, "mypy")];
    const { stdout } = await run(pythonPath(), [...mypy, ...paths, "order.py"]).catch((it) => it);
    expect(stdout).toMatch(/^Success/);
  },
);

test("psycopg2 with autocommit is refused outside a transaction", async () => {
  const { variables, expectOnlyAnn } = await newDatabase();
  const script = `${shopHead}
import psycopg2, unittest
raises = unittest.TestCase().assertRaisesRegex
mails, connection = spillway.Demand("mails"), psycopg2.connect(url)
connection.autocommit = True
connection.cursor().execute(open("schema.sql").read())
with raises(ValueError, "transaction"): mails.add_in_transaction(connection, 1)
def order(email):
    with connection:
        mails.add_in_transaction(connection, {"to": email})
        connection.cursor().execute("insert into orders values (%s)", [email])
order("ann")
with raises(Exception, "orders_email_check"): order("bob")`;
  const cwd = temporaryFolder();
  writeFiles(cwd, { "schema.sql": schema });
  const env = { ...process.env, ...variables, PYTHONPATH: join(top, "clients/python/src") };
  await promisify(execFile)(join(libraries, ".venv/bin/python"), ["-c", script], { cwd, env });
  await expectOnlyAnn();
});
