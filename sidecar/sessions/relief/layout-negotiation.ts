/**
 * Chooses the layout in which a relief pod writes records: to its file, to an external server and
 * to other relief pods. It is the newest that all members of the epoch can read, including those
 * that are joining. The choice is made when a pong arrives or the members change, so a write only
 * reads a field.
 */
import type { NodeId } from "../../../runtime/pure/ports.ts";
import {
  CapabilityRegistry,
  type Feature,
  type FeatureAd,
  u32Feature,
} from "../../peers/negotiation/index.ts";
import type { RecordLayout, RecordLayouts } from "../store/record-bytes.ts";

/** One relief pod's view of the layouts of its ring. */
export class LayoutNegotiation {
  /** The advertisement that this pod sends in its pongs. */
  readonly ad: FeatureAd;
  readonly #layouts: RecordLayouts;
  readonly #feature: Feature<number>;
  readonly #registry = new CapabilityRegistry();
  #members: ReadonlySet<NodeId> = new Set();
  #common: RecordLayout | undefined;

  constructor(layouts: RecordLayouts) {
    this.#layouts = [...layouts];
    const versions = layouts.map(({ version }) => version);
    this.#feature = u32Feature("record-layout", versions);
    this.#registry.register(this.#feature);
    this.ad = this.#registry.localAdvertise();
    this.#choose();
  }

  /** Without a common layout it is the baseline. Members that cannot read it refuse the records. */
  get layout(): RecordLayout {
    return this.#common ?? this.#layouts[0];
  }

  /** The not-ready reason, if the members have no layout in common. */
  get problem(): string | undefined {
    if (this.#common !== undefined) return undefined;
    return (
      "its relief pods have no record layout in common, and this pod supports " +
      `${this.#feature.supportedValues.join(", ")}. Run the same release in all of them`
    );
  }

  /** New members are unknown until their first pong. */
  setMembers(members: ReadonlySet<NodeId>): void {
    for (const member of this.#members) {
      if (!members.has(member)) this.#registry.removeMember(member);
    }
    for (const member of members) {
      if (!this.#members.has(member)) this.#registry.setMember(member);
    }
    this.#members = members;
    this.#choose();
  }

  /** @param ad Undefined: the member's advertisement is no longer known. */
  observe(member: NodeId, ad: FeatureAd | undefined): void {
    if (!this.#members.has(member)) return;
    this.#registry.setMember(member, ad);
    this.#choose();
  }

  #choose(): void {
    const current = this.#registry.current(this.#feature);
    this.#common = this.#layouts.find(({ version }) => version === current);
  }
}
