/** The buttons that pause and resume a tenant. Neither ends a pause that it has not shown. */
import type { TenantName, TenantRow } from "../../api.ts";
import { type Action, ActionButton, type Report } from "../actions.tsx";
import { change, read } from "../client.ts";
import { exactName } from "../text/exact-name.ts";

type Props = TenantName & Pick<Action, "onEnd">;
type Verb = "Pause" | "Resume";

/** @param isPaused It has a pause that ends by itself, which this one replaces. */
export function PauseTenant({ isPaused, ...props }: Props & { readonly isPaused: boolean }) {
  const label = isPaused ? "Pause it until it is resumed" : "Pause the tenant";
  return <ActionButton action={() => prepare("Pause", props)}>{label}</ActionButton>;
}

export function ResumeTenant(props: Props) {
  return <ActionButton action={() => prepare("Resume", props)}>Resume the tenant</ActionButton>;
}

async function prepare(verb: Verb, props: Props): Promise<Action | Report> {
  const found = await read("pause", { demand: props.demand, name: props.tenant });
  if (found.ok) return actionOf(verb, props, found.value.pause);
  return { text: "Nothing was changed.", problems: [found.failure.message] };
}

const consequences = {
  Pause:
    "Workers get none of its jobs until it is resumed. Running jobs go on, and programs can " +
    "still add jobs.",
  Resume: "Workers get its jobs again. A worker may pause it again.",
} as const;

function actionOf(verb: Verb, props: Props, shown: TenantRow["pause"]): Action {
  const { demand, tenant, onEnd } = props;
  const subject =
    tenant === ""
      ? `all jobs of ${demand} that have no tenant`
      : `the tenant “${exactName(tenant)}”`;
  const reason = shown?.reason ? ` with the reason “${shown.reason}”` : "";
  const effect = shown ? ` This ${verb === "Pause" ? "replaces" : "ends"} its pause${reason}.` : "";
  const run: Action["run"] = async (_onProgress, text) => {
    const found = await read("pause", { demand, name: tenant });
    if (!found.ok) return { ok: true, value: { changed: 0, problems: [found.failure.message] } };
    const { pause } = found.value;
    if (pause?.reason !== shown?.reason || !pause?.until !== !shown?.until) {
      const warning =
        "Its pause has changed since this dialog opened. Check it, and confirm again.";
      return { ...actionOf(verb, props, pause), warning };
    }
    return verb === "Pause"
      ? change("pause-tenant", { demand, tenant, reason: text })
      : change("resume-tenant", { demand, tenant });
  };
  return {
    question: `${verb} ${subject}?`,
    consequence: consequences[verb] + effect,
    verb: `${verb} it`,
    isFinal: false,
    inputLabel: verb === "Pause" ? "Reason (optional)" : undefined,
    run,
    report: (changed) => (changed > 0 ? `${verb}d: ${subject}.` : "Nothing was changed."),
    onEnd,
  };
}
