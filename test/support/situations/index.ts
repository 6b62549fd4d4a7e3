/** Lists every failure that can stop work or sessions. A page and its tests both use this list. */
import { folderSituations } from "./folder.ts";
import { injectionSituations } from "./injection.ts";
import { operatorSituations } from "./operator.ts";
import { sessionSituations } from "./sessions.ts";
import type { SituationGroup } from "./situation.ts";
import { workSituations } from "./work.ts";

export type { ConditionText, Reproducer, Said, Situation } from "./situation.ts";

/** The rows of docs/operations/what-can-break.md, in its order. */
export const situationGroups: readonly SituationGroup[] = [
  { title: "Work does not move", situations: workSituations },
  { title: "Sessions", situations: sessionSituations },
  { title: "Sidecars and certificates", situations: injectionSituations },
  { title: "The operator", situations: operatorSituations },
  { title: "On one machine", situations: folderSituations },
];

/** All of them. */
export const situations = situationGroups.flatMap((group) => group.situations);
