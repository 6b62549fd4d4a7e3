/** The ConfigMaps that replace the folder's .proto files in a cluster. */
import { stringify } from "yaml";
import { labels } from "../../../operator/manifests/index.ts";
import type { DescriptorConfigMap } from "./contracts.ts";

/**
 * Formats ConfigMaps for `kubectl apply -f -`. Their `binaryData` has the same bytes that `up`
 * gives the sidecars.
 * @returns One YAML document for each. Empty if no contract refers to a ConfigMap.
 */
export function configMapYaml(maps: readonly DescriptorConfigMap[]): string {
  return maps
    .map(({ name, sets }) => {
      const data = [...sets].map(([key, { content }]) => [key, base64(content)] as const);
      const map = {
        apiVersion: "v1",
        kind: "ConfigMap",
        // The label makes the operator notice changes at once.
        metadata: { name, labels: { [labels.contract]: "true" } },
        binaryData: Object.fromEntries(data),
      };
      return stringify(map, { lineWidth: 0 });
    })
    .join("---\n");
}

function base64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString("base64");
}
