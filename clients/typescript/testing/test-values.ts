/** The public types. They have their own file so that their declarations import no engine code. */
import type { DemandSettings, SessionTierSettings } from "../../../resources/settings/index.ts";
import type { Optional } from "../work/demand-options.ts";
import type { Outcome } from "../work/outcome.ts";
import type { JobOptions } from "../work/job-options.ts";

/** The options of `reset`. They hold until the next one. */
export interface TestOptions {
  /** Where the clock starts. @default the real time */
  readonly now?: Date;
  /**
   * A YAML file with the application's manifests, or a folder of such files. Each Demand,
   * Capability and SessionTier then has the settings that it has with a sidecar. @default none
   */
  readonly manifests?: string;
  /**
   * The settings of Demands by name, with durations in ms. They replace those of a manifest.
   * @default those of `manifests`, or else the defaults
   */
  readonly demands?: Readonly<Record<string, Optional<DemandSettings>>>;
  /** The same for SessionTiers. @default those of `manifests`, or else the defaults */
  readonly tiers?: Readonly<Record<string, Optional<Pick<SessionTierSettings, "table" | "ttl">>>>;
  /**
   * Lets a function throw any error, which is then retried as in production. Otherwise an error
   * that is neither a RejectError nor a RetryableError is thrown in the test. @default false
   */
  readonly allowErrors?: boolean;
  /**
   * Lets `addInTransaction` add its job at once, as if the transaction had committed. Otherwise it
   * is refused, because the environment cannot see a rollback. @default false
   */
  readonly assumeCommits?: boolean;
  /** The real time that the work of one moment of the clock may take, in ms. @default 10,000 */
  readonly timeoutMs?: number;
}

/** A job that the program has added. */
export interface AddedJob<Req, Res> {
  /** Its id, for `Demand.result` and `Demand.lookup`. */
  readonly id: string;
  /** The request as a worker gets it. */
  readonly request: Req;
  /** The options of the add. */
  readonly options: JobOptions;
  /** Undefined until the job has finished. */
  readonly outcome: Outcome<Res> | undefined;
}

/** A crash that `crashAfterStep` has planned. */
export interface PlannedCrash {
  /** Assert this, because with a misspelt name nothing crashes. */
  readonly hasHappened: boolean;
}
