/**
 * Measures the time from `helm install` to the first thumbnail. It installs the chart, a namespace
 * and the example, and retries an upload until it succeeds. The nodes already have the images.
 */
import { setTimeout as delay } from "node:timers/promises";
import { drawPlain, samples } from "../../../examples/thumbnails/draw-samples.ts";
import {
  exampleFolder,
  installChart,
  optedInNamespace,
  uninstallChart,
} from "../../pods/installed.ts";
import { kubectl } from "../../pods/pod-cluster.ts";
import { openWebEntry } from "../../pods/web-entry.ts";

/** When what was there, s after the beginning. */
export interface FirstThumbnail {
  readonly operatorSeconds: number;
  readonly thumbnailSeconds: number;
}

const timeoutMs = 120_000;
const againAfterMs = 100;

/** @param namespace made anew. */
export async function measureFirstThumbnail(namespace: string): Promise<FirstThumbnail> {
  uninstallChart();
  kubectl(["delete", "namespace", namespace, "--ignore-not-found", "--wait"]);
  const [sample] = samples;
  if (sample === undefined) throw new Error("there is no sample");
  const image = new Uint8Array(await drawPlain(sample));
  const startMs = performance.now();
  const seconds = (): number => (performance.now() - startMs) / 1_000;
  installChart();
  const operatorSeconds = seconds();
  optedInNamespace(namespace);
  kubectl(["-n", namespace, "apply", "-f", exampleFolder]);
  const url = await openWebEntry(namespace);
  for (;;) {
    const signal = AbortSignal.timeout(5_000);
    const upload = fetch(`${url}/thumbnails?width=128`, { method: "POST", body: image, signal });
    const answer = await upload.catch(() => undefined);
    if (answer?.status === 200) break;
    if (performance.now() - startMs > timeoutMs) throw new Error("there is no thumbnail");
    await delay(againAfterMs);
  }
  return { operatorSeconds, thumbnailSeconds: seconds() };
}
