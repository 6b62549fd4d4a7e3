/** A simulated pod with a `WindowPod` and a connection to the model of the database. */
import { hashOf } from "../../../runtime/text-hash.ts";
import type { Member, Term } from "../../../sidecar/terms/queue-term.ts";
import { JobIdIssuer } from "../../../sidecar/work/core/job-id.ts";
import { DemandQueue } from "../../../sidecar/work/queue/demand-queue.ts";
import type { QueuePodEffect, QueuePodInput } from "../../../sidecar/work/replication/index.ts";
import {
  type EndedStatement,
  rowJobIds,
  type Statement,
  type WindowPodEffect,
  type WindowPodInput,
  WindowPod,
  windowOptions,
} from "../../../sidecar/work/window/index.ts";
import type { CallInput } from "../../support/demand-rig.ts";
import { CheckedPod, skewedSchedule } from "../replication/checked-pod.ts";
import { contract, demandName, type Dependencies } from "../replication/dependencies.ts";
import { Ticker } from "../replication/ticker.ts";
import { compareContracts } from "../sim-sidecar.ts";
import type { DatabaseModel } from "./database-model.ts";

/** The id of the database in the network. */
export const databaseId = "database";

const timeoutMs = 10_000;
const resendMs = 300;

export interface PostgresDependencies extends Dependencies {
  readonly database: DatabaseModel;
  /** The workers have few slots, so the journal needs a lower limit. */
  readonly minPageLeases: number;
  /** Tells the workers of a primary. */
  readonly announce: (term: Term) => void;
}

export class PostgresPod extends CheckedPod {
  readonly engine: WindowPod;
  readonly hurtUntilMs = Infinity;
  readonly #dependencies: PostgresDependencies;
  readonly #ticker: Ticker<QueuePodInput | WindowPodInput, QueuePodEffect | WindowPodEffect>;
  readonly #pins = new Map<number, (sequence: number) => void>();
  #lastNumber = 0;

  constructor(self: Member, dependencies: PostgresDependencies) {
    super(self, dependencies);
    this.#dependencies = dependencies;
    const { calendar, schedules } = skewedSchedule(dependencies);
    const options = { ...dependencies.options, schedules };
    const random = dependencies.random.fork();
    const newIdIssuer = () => new JobIdIssuer(self, new Uint8Array(16), demandName);
    this.engine = new WindowPod({
      ...{ self, random, idIssuer: newIdIssuer(), options: () => options },
      others: () => ({ demands: 2, terms: 0 }),
      memory: () => undefined,
      minPageLeases: dependencies.minPageLeases,
      createQueue: (queueId) => {
        const idIssuer = newIdIssuer();
        idIssuer.skip(Math.floor(random.next() * rowJobIds.offset));
        return new DemandQueue(
          { name: demandName, contract, options: windowOptions(options) },
          {
            ...{ self, idIssuer, random, queueId, calendar },
            hashOf,
            digestOf: () => "",
            compareContracts,
          },
        );
      },
    });
    this.#ticker = new Ticker(this.engine, this, dependencies.gatherMs, (effects) => {
      for (const effect of effects) this.#perform(effect);
      if (this.engine.isDrained) this.world.after(200, () => this.end());
    });
    this.handle({ type: "added" });
  }

  /** A queue in PostgreSQL is never lost. */
  protected get queueId(): number {
    return 1;
  }

  handle(input: QueuePodInput | WindowPodInput): void {
    this.#ticker.handle(input);
  }

  /** Its process ends. The other ends of its connections notice that after this time. */
  end(noticeMs = () => 1): void {
    if (!this.isAlive) return;
    this.isAlive = false;
    this.#dependencies.network.reset(this, noticeMs);
  }

  /** Pins a row as a call does, and may change its job. Only a primary does anything. */
  pin(rowId: number, change?: (sequence: number) => CallInput): void {
    const { queue } = this.engine;
    const pin = ++this.#lastNumber;
    this.#pins.set(pin, (sequence) => {
      if (change !== undefined && this.engine.queue === queue) this.call(change(sequence));
    });
    this.handle({ type: "pin", pin, rowIds: [rowId] });
  }

  #perform(effect: QueuePodEffect | WindowPodEffect): void {
    if (effect.type === "statement") {
      if (effect.statement.name === "poll") this.#poll(effect.statement);
      else this.#send(effect.statement);
    } else if (effect.type === "pinned") {
      const { pin, sequences: [sequence] = [] } = effect;
      if (sequence !== undefined) this.#pins.get(pin)?.(sequence);
      const leave = () => this.run(() => this.handle({ type: "unpin", pin }));
      this.world.after(this.#dependencies.random.integer(0, 300), leave);
    } else if (effect.type === "reportChanged") {
      const { term } = this.engine.report();
      if (term !== undefined) this.#dependencies.announce(term);
    } else this.carry(effect);
  }

  /** This poll never ends early, so nothing may depend on that. */
  #poll(statement: Statement<"poll">): void {
    const { database } = this.#dependencies;
    const look = () => (database.hasWork ? this.#send(statement) : this.#poll(statement));
    this.world.after(statement.periodMs, () => this.run(look));
  }

  /** A statement that is held up may arrive after its timeout, and is then still committed. */
  #send(statement: Statement): void {
    const { database } = this.#dependencies;
    let hasEnded = false;
    const end = (ended: EndedStatement): void => {
      if (hasEnded) return;
      hasEnded = true;
      cancelTimeout();
      this.run(() => this.handle({ type: "statementEnded", ...ended }));
    };
    const cancelTimeout = this.world.after(timeoutMs, () => end(failed(statement)));
    this.#travel(this.id, databaseId, () => {
      const ended =
        statement.name === "claim" ? database.claim(this.self, statement) : database.run(statement);
      if (statement.name === "write") {
        const { term, rows } = statement;
        const changes = () =>
          rows.map(({ rowId, record }) => `${rowId} ${record?.state}`).join(", ");
        const verb = ended.result === undefined ? "is fenced" : "writes";
        if (rows.length > 0) this.world.note(() => `${this.id} ${verb} in ${term}: ${changes()}`);
      }
      this.#travel(databaseId, this.id, () => end(ended));
    });
  }

  #travel(
    from: string,
    to: string,
    arrive: () => void,
    lostAtMs = this.world.nowMs + 15_000,
  ): void {
    const { network } = this.#dependencies;
    this.world.after(network.delayMs() / 4, () => {
      if (!network.isCut(from, to)) arrive();
      else if (this.world.nowMs < lostAtMs) {
        this.world.after(resendMs, () => this.#travel(from, to, arrive, lostAtMs));
      }
    });
  }
}

function failed<Name extends Statement["name"]>(statement: Statement<Name>): EndedStatement<Name> {
  return { name: statement.name, statement, result: undefined };
}
