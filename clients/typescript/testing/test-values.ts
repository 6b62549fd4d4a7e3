/** The public types. They stand apart, so that their declarations import nothing of the engine. */
import type { DemandSettings, SessionTierSettings } from "../../../resources/settings/index.ts";
import type { Optional } from "../work/demand-options.ts";
import type { Outcome } from "../work/outcome.ts";
import type { WorkItemOptions } from "../work/producer.ts";

/** The options of `reset`. They hold until the next one. */
export interface TestOptions {
  /** Where the clock starts. @default the real time */
  readonly now?: Date;
  /**
   * The settings of Demands by name, as in their manifests, but with durations in ms.
   * @default the options of `new Demand`
   */
  readonly demands?: Readonly<Record<string, Optional<DemandSettings>>>;
  /** The same for SessionTiers. @default the defaults of a manifest */
  readonly tiers?: Readonly<Record<string, Optional<Pick<SessionTierSettings, "table" | "ttl">>>>;
  /** The real time that the work of one moment of the clock may take, in ms. @default 10,000 */
  readonly timeoutMs?: number;
}

/** An item that the program has added. */
export interface AddedItem<Req, Res> {
  /** Its id, for `Demand.lookup`. */
  readonly ticket: string;
  /** The request as a worker gets it. */
  readonly request: Req;
  /** The options of `addWorkItem`. */
  readonly options: WorkItemOptions;
  /** Undefined until the item has finished. */
  readonly outcome: Outcome<Res> | undefined;
}
