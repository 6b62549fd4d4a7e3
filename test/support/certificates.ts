/** Certificates for tests: one authority and leaves under it, made in this process. */
import type { CertificateName } from "../../runtime/certificate-name.ts";
import {
  createCa,
  type IssuedCertificate,
  issueLeaf,
  selfSigned,
} from "../../runtime/certificate.ts";

const hourMs = 3_600_000;

/** A test cluster that issues what a test asks for. */
export interface TestCluster {
  readonly clusterId: string;
  readonly authority: IssuedCertificate;
  /** A leaf of this cluster; `namespace` is `test` unless told. */
  leaf(
    nodeId: string,
    over?: Partial<CertificateName>,
    roles?: readonly string[],
  ): Promise<IssuedCertificate>;
}

/** Makes an authority for a cluster named `test` unless told. */
export async function createTestCluster(
  clusterId = "test",
  validForMs = hourMs,
): Promise<TestCluster> {
  const validity = { nowMs: Date.now(), validForMs };
  const authority = await createCa({ clusterId, ...validity });
  return {
    clusterId,
    authority,
    leaf: (nodeId, over, roles = []) =>
      issueLeaf(authority, {
        name: { clusterId, namespace: "test", nodeId, ...over },
        roles,
        ...validity,
      }),
  };
}

/** A self-signed leaf, as `noCa` uses. */
export async function selfSignedLeaf(
  nodeId: string,
  over?: Partial<CertificateName>,
): Promise<IssuedCertificate> {
  return selfSigned({
    name: { clusterId: "test", namespace: "test", nodeId, ...over },
    nowMs: Date.now(),
    validForMs: hourMs,
  });
}
