/**
 * Real frameworks with their own Redis clients. Each runs twice, beside two fronts of one tier, and
 * its users alternate between the two replicas.
 */
import { afterEach, beforeAll, describe, expect, test } from "vitest";
import { type Framework, frameworks } from "./frameworks.ts";
import { installApp } from "./install.ts";
import type { Replica } from "./replica.ts";
import { TwoReplicas } from "./two-replicas.ts";
import { Visitor } from "./visitor.ts";

/** The killed relief process is the primary of one of so many sessions, 99 times in 100. */
const crowdSize = 12;

let shop: TwoReplicas;
let first: Replica;
let second: Replica;
let lastUser = 0;

interface User {
  readonly id: string;
  readonly browser: Visitor;
}

async function signIn(id = String(++lastUser), browser = new Visitor()): Promise<User> {
  const token = await browser.get(first, "/form");
  await browser.get(second, `/sign-in?user=${id}&token=${token}`);
  return { id, browser };
}

async function signInCrowd(): Promise<User[]> {
  const users = [];
  while (users.length < crowdSize) users.push(await signIn());
  return users;
}

/** Asks both replicas, each with the browser's present cookies. */
async function expectPage(browser: Visitor, page: string): Promise<void> {
  for (const replica of [first, second])
    expect(await browser.copy().get(replica, "/me")).toBe(page);
}

async function forEach(users: readonly User[], act: (user: User) => Promise<unknown>) {
  await Promise.all(users.map(act));
}

/**
 * Asks for the users' pages in turn, so that requests are in flight when a process is killed. Such
 * a request may fail if the framework writes in it. But it must not show another user, or nobody.
 * @returns a function that ends this, and returns the wrong pages.
 */
function keepReading(users: readonly User[]): () => Promise<string[]> {
  const stop = new AbortController();
  const wrong: string[] = [];
  const reading = [first, second].map(async (replica) => {
    while (!stop.signal.aborted) {
      for (const { id, browser } of users) {
        const { status, text } = await browser.copy().request(replica, "/me");
        if (status < 500 && text !== id) wrong.push(text);
      }
    }
  });
  const ended = Promise.allSettled(reading);
  return async () => {
    stop.abort();
    const failures = (await ended).filter((it) => it.status === "rejected");
    return [...wrong, ...failures.map(({ reason }) => String(reason))];
  };
}

describe.each(frameworks.map((it) => [it.name, it] as const))("%s", (_name, framework) => {
  beforeAll(async () => {
    const folder = await installApp(framework);
    shop = await TwoReplicas.start(framework.serve, folder, framework.tagPath);
    ({ first, second } = shop);
    return () => shop.close();
  });
  afterEach(({ task }) => {
    if (task.result?.state === "fail") process.stderr.write(shop.output());
  });

  test("a sign-in gives the session a new id, and the old id is no longer valid", async () => {
    const browser = new Visitor();
    await browser.get(first, "/form");
    const before = browser.copy();
    const { id } = await signIn(undefined, browser);
    await expectPage(browser, id);
    await expectPage(before, "nobody");
  });

  test("users stay signed in, shop and sign out, although a relief process is killed", async () => {
    const users = await signInCrowd();
    await forEach(users, ({ browser }) => browser.get(first, "/add?item=a"));
    await forEach(users, ({ id, browser }) => expectPage(browser, `${id} a`));

    const leavers = users.slice(0, crowdSize / 2);
    const stopReading = keepReading(await signInCrowd());
    const carryOn = async (): Promise<void> => {
      await forEach(users, ({ browser }) => browser.get(second, "/add?item=b"));
      await forEach(users, ({ id, browser }) => expectPage(browser, `${id} ab`));
      await forEach(leavers, ({ browser }) => browser.copy().get(first, "/sign-out"));
      const newcomer = await signIn();
      await newcomer.browser.get(first, "/add?item=ab");
      users.splice(0, leavers.length, newcomer);
    };
    await shop.withoutOneRelief(carryOn).finally(stopReading);
    expect(await stopReading()).toEqual([]);

    await forEach(users, ({ id, browser }) => expectPage(browser, `${id} ab`));
    await forEach(leavers, ({ browser }) => expectPage(browser, "nobody"));
  });

  if (framework.locks === true) testLocks();
  if (framework.tagPath !== undefined) testRevocation(framework);
});

function testLocks(): void {
  test("requests that overlap at two replicas lose no change", async () => {
    const { id, browser } = await signIn();
    const replicas = Array.from({ length: 20 }, (_, index) => (index % 2 === 0 ? first : second));
    await Promise.all(replicas.map((replica) => browser.get(replica, "/add?item=x")));
    await expectPage(browser, `${id} ${"x".repeat(replicas.length)}`);
  });
}

function testRevocation({ locks = false, reusesIds = false }: Framework): void {
  test("signing out everywhere revokes a user's sessions, and a late save restores none", async () => {
    const laptop = await signIn();
    const other = await signIn();
    const phone = await signIn(laptop.id);
    const status = await laptop.browser.addSlowly(first, async () => {
      expect(await shop.revoke(laptop.id)).toBe(2);
    });
    // Django and Spring notice that the session is gone, and respond with an error.
    if (reusesIds) expect(status).toBe(200);
    await expectPage(laptop.browser, "nobody");
    await expectPage(phone.browser, "nobody");
    await expectPage(other.browser, other.id);

    const { cookie } = laptop.browser;
    const token = await laptop.browser.get(second, "/form");
    if (reusesIds) expect(laptop.browser.cookie).toBe(cookie);
    await laptop.browser.get(first, `/sign-in?user=${laptop.id}&token=${token}`);
    await expectPage(laptop.browser, laptop.id);
  });

  // With a lock, the form would wait for the slow request.
  if (!reusesIds || locks) return;
  test("a late save does not invalidate the sign-in form of a revoked user", async () => {
    const { id, browser } = await signIn();
    let token = "";
    await browser.addSlowly(first, async () => {
      await shop.revoke(id);
      token = await browser.get(second, "/form");
    });
    await expectPage(browser, "nobody");
    await browser.get(first, `/sign-in?user=${id}&token=${token}`);
    await expectPage(browser, id);
  });
}
