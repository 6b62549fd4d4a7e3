/** Gives each test process access to the cluster that `start.ts` opened. */
import { inject } from "vitest";
import { KindRig } from "./kind-rig.ts";
import { NamespaceRig } from "./namespace-rig.ts";
import { useRig } from "./pod-cluster.ts";

const { kind, kubeconfig } = inject("rig");
useRig(kind === "kind" ? new KindRig(kubeconfig) : new NamespaceRig());
