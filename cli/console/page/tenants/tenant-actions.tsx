/** The buttons that pause and resume a tenant. */
import type { TenantName } from "../../api.ts";
import { type Action, ActionButton } from "../actions.tsx";
import { change } from "../client.ts";

type Props = TenantName & Pick<Action, "onEnd">;

/** @param isPaused It has a pause that ends by itself, which this one replaces. */
export function PauseTenant({ onEnd, isPaused, ...name }: Props & { readonly isPaused: boolean }) {
  const action: Action = {
    ...describe("Pause", name),
    consequence:
      "Workers get none of its jobs until it is resumed. Running jobs go on, and programs can " +
      "still add jobs.",
    input: { label: "Reason (optional)", maxLength: 256 },
    run: (_onProgress, reason) => change("pause-tenant", { ...name, reason }),
    onEnd,
  };
  const label = isPaused ? "Pause it until it is resumed" : "Pause the tenant";
  return <ActionButton action={action}>{label}</ActionButton>;
}

export function ResumeTenant({ onEnd, ...name }: Props) {
  const action: Action = {
    ...describe("Resume", name),
    consequence: "Workers get its jobs again. A worker may pause it again.",
    run: () => change("resume-tenant", name),
    onEnd,
  };
  return <ActionButton action={action}>Resume the tenant</ActionButton>;
}

function describe(verb: "Pause" | "Resume", { demand, tenant }: TenantName) {
  const subject =
    tenant === "" ? `all jobs of ${demand} that have no tenant` : `the tenant “${tenant}”`;
  return {
    question: `${verb} ${subject}?`,
    verb: `${verb} it`,
    isFinal: false,
    report: (changed: number) => (changed > 0 ? `${verb}d: ${subject}.` : "Nothing was changed."),
  };
}
