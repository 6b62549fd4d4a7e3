/**
 * Many shared sessions, written and read by programs with the SDK while relief processes are
 * killed, restarted, replaced, added and removed. Every acknowledged write must be found, and an
 * outage must never look like a missing session.
 */
import { setTimeout as delay } from "node:timers/promises";
import { SeededRandom } from "../support/seeded-random.ts";
import { TierProcesses } from "../support/tier-processes.ts";
import { codeOf, idsOf, TierUsers } from "../nightly/sessions/tier-users.ts";

/** The result of one scenario. */
export interface ScenarioReport {
  readonly name: string;
  readonly sessions: number;
  /** The longest time from the first try of a call to its success. */
  readonly slowestMs: number;
  /** A sentence for each broken promise. */
  readonly wrong: readonly string[];
}

/** The size of a run. */
export interface SessionsTorture {
  /** Written during the kills. Each other scenario has a tenth of them. */
  readonly sessions: number;
  /** The least number of kills. */
  readonly kills: number;
  readonly seed: number;
  readonly onReport: (report: ScenarioReport) => void;
}

/** The next process is killed this long after all count again. */
const killAfterMs = 2_000;
const outageMs = 60_000;

class Torture {
  readonly #tier: TierProcesses;
  readonly #users: TierUsers;
  readonly #options: SessionsTorture;
  readonly #random: SeededRandom;

  constructor(tier: TierProcesses, users: TierUsers, options: SessionsTorture) {
    this.#tier = tier;
    this.#users = users;
    this.#options = options;
    this.#random = new SeededRandom(options.seed);
  }

  async run(): Promise<void> {
    const tier = this.#tier;
    const inTurn = async (act: (name: string) => Promise<unknown>): Promise<void> => {
      for (const name of tier.reliefs) await act(name).then(() => tier.ready());
    };
    const faults: Readonly<Record<string, (ids: string[]) => Promise<string[] | void>>> = {
      "the relief pods restart in turn": () => inTurn((name) => this.#restart([name], "SIGTERM")),
      "each relief pod is replaced by an empty one": () =>
        inTurn(async (name) => {
          await tier.end(name, "SIGKILL");
          return tier.replace(name);
        }),
      "3 relief pods become 5 and 3 again, with a kill each time": async () => {
        for (const count of [5, 3]) {
          const victim = this.#random.pick(tier.reliefs.slice(0, 3));
          const kill = delay(this.#random.integer(1_000, 4_000)).then(() =>
            this.#restart([victim]),
          );
          await Promise.all([tier.resize(count), kill]);
        }
      },
      "two relief pods are killed at once": () => this.#restart(tier.reliefs.slice(1)),
      "all relief pods are killed, and away for a minute": (ids) => this.#outage(ids),
    };
    for (const [index, [name, fault]] of Object.entries(faults).entries()) {
      const ids = idsOf(`scenario-${index}`, Math.ceil(this.#options.sessions / 10));
      await this.#atEachFront(ids, 0, (front, part) => this.#users.write(front, part));
      await this.#checkAndReport(name, ids, (await fault(ids)) ?? []);
    }
    await this.#killOften();
  }

  /** The sessions are written again and again until there have been enough kills. */
  async #killOften(): Promise<void> {
    const ids = idsOf("killed", this.#options.sessions);
    let kills = 0;
    const hasEnough = (): boolean => kills >= this.#options.kills;
    function* repeated(part: readonly string[]): Generator<string> {
      yield* part;
      for (let index = 0; !hasEnough(); index += 1) yield part[index % part.length] ?? "";
    }
    const writing = this.#atEachFront(ids, 0, (front, part) =>
      this.#users.write(front, repeated(part)),
    );
    while ((await Promise.race([writing, delay(killAfterMs, "time")])) === "time") {
      await this.#restart([this.#random.pick(this.#tier.reliefs)]);
      await this.#tier.ready();
      kills += 1;
    }
    await this.#checkAndReport(`a relief process is killed ${kills} times under load`, ids, []);
  }

  /** Every front reads 40 sessions a second: some that it has cached, and some that it has not. */
  async #outage(ids: readonly string[]): Promise<string[]> {
    const { fronts, reliefs } = this.#tier;
    await Promise.all(reliefs.map((name) => this.#tier.end(name, "SIGKILL")));
    const wrong: string[] = [];
    const reads: Promise<unknown>[] = [];
    const read = async (front: string): Promise<void> => {
      const result = await this.#users.at(front).get(this.#random.pick(ids)).catch(codeOf);
      if (Buffer.isBuffer(result) || result === "SESSIONS_AWAY") return;
      wrong.push(`${front} read ${result ?? "no session"} in the outage`);
    };
    const back = delay(outageMs).then(async () => {
      await Promise.all(reliefs.map((name) => this.#tier.start(name)));
      await this.#tier.ready();
    });
    while ((await Promise.race([back, delay(25, "time")])) === "time") {
      reads.push(...fronts.map(read));
    }
    await Promise.all(reads);
    return wrong;
  }

  async #restart(names: readonly string[], signal: "SIGKILL" | "SIGTERM" = "SIGKILL") {
    await Promise.all(names.map((name) => this.#tier.end(name, signal)));
    await Promise.all(names.map((name) => this.#tier.start(name)));
  }

  /** Each session is read at a front that has not written it. */
  async #checkAndReport(name: string, ids: readonly string[], before: readonly string[]) {
    const found = await this.#atEachFront(ids, 1, (front, part) => this.#users.check(front, part));
    await this.#tier.ready();
    const wrong = [...before, ...found.flat(), ...this.#tier.crashes.splice(0)];
    this.#options.onReport({ name, sessions: ids.length, slowestMs: this.#users.slowestMs, wrong });
    this.#users.slowestMs = 0;
  }

  /** Divides the ids among the fronts. Another `shift` gives each front another part. */
  #atEachFront<T>(
    ids: readonly string[],
    shift: number,
    act: (front: string, part: string[]) => Promise<T>,
  ): Promise<T[]> {
    const { fronts } = this.#tier;
    const partOf = (at: number) => ids.filter((_, index) => (index + shift) % fronts.length === at);
    return Promise.all(fronts.map((front, at) => act(front, partOf(at))));
  }
}

/**
 * One request in 10 s for 5 minutes, each at the next of 20 fronts, with an idle time of 2 minutes.
 * A touch has been replicated if a list, which asks the relief pods, shows a later expiry.
 */
async function wander(tier: TierProcesses, users: TierUsers): Promise<ScenarioReport> {
  const wrong: string[] = [];
  const expiryMs = async (): Promise<number> =>
    (await users.at("web-0").list({ tag: "ann" }))[0]?.expiresAtMs ?? Number.NaN;
  await users.write("web-0", ["ann"], { tags: ["ann"] });
  let lastExpiryMs = await expiryMs();
  for (let request = 1; request <= 30; request += 1) {
    await delay(10_000);
    const front = tier.fronts[request % tier.fronts.length] ?? "";
    wrong.push(...(await users.check(front, ["ann"])));
    await users.at(front).touch("ann");
    const gainMs = (await expiryMs()) - lastExpiryMs;
    // Only durations travel, so the same expiry is shown a little differently each time.
    if (!(gainMs > 1_000)) wrong.push(`touch ${request} has moved the expiry by ${gainMs} ms`);
    lastExpiryMs = lastExpiryMs + gainMs;
  }
  const name = "a user visits 20 fronts in 5 minutes, and each touch is replicated";
  return { name, sessions: 1, slowestMs: users.slowestMs, wrong: [...wrong, ...tier.crashes] };
}

/** Runs all scenarios, which takes 10 minutes or more. `dist/` must have been built. */
export async function tortureSessions(options: SessionsTorture): Promise<void> {
  const quiet = await TierProcesses.start({
    fronts: 20,
    reliefs: 3,
    spec: { ttl: { idle: "2m" } },
  });
  const tier = await TierProcesses.start({ fronts: 4, reliefs: 3 });
  const withUsers = async (it: TierProcesses, run: (users: TierUsers) => Promise<void>) => {
    const users = new TierUsers(it);
    try {
      await run(users);
    } finally {
      await users.close();
      it.close();
    }
  };
  await Promise.all([
    withUsers(quiet, async (users) => options.onReport(await wander(quiet, users))),
    withUsers(tier, (users) => new Torture(tier, users, options).run()),
  ]);
}
