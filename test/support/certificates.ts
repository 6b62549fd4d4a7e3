/** Creates certificates for tests in this process: one CA and its leaf certificates. */
import type { CertificateName } from "../../runtime/identity/certificate-name.ts";
import {
  createCa,
  type IssuedCertificate,
  issueLeaf,
  selfSigned,
} from "../../runtime/identity/certificate.ts";

const hourMs = 3_600_000;

/** A CA that issues any certificate that a test requests. */
export interface TestCluster {
  readonly clusterId: string;
  readonly ca: IssuedCertificate;
  /** Issues a leaf certificate of this cluster. The default namespace is `test`. */
  leaf(
    nodeId: string,
    overrides?: Partial<CertificateName>,
    roles?: readonly string[],
  ): Promise<IssuedCertificate>;
}

/** Creates the CA of a cluster. The default cluster id is `test`. */
export async function createTestCluster(
  clusterId = "test",
  validForMs = hourMs,
): Promise<TestCluster> {
  const validity = { nowMs: Date.now(), validForMs };
  const ca = await createCa({ clusterId, ...validity });
  return {
    clusterId,
    ca,
    leaf: (nodeId, overrides, roles = []) =>
      issueLeaf(ca, {
        name: { clusterId, namespace: "test", nodeId, ...overrides },
        roles,
        ...validity,
      }),
  };
}

/** A self-signed leaf, as `noCa` uses. */
export async function selfSignedLeaf(
  nodeId: string,
  overrides?: Partial<CertificateName>,
): Promise<IssuedCertificate> {
  return selfSigned({
    name: { clusterId: "test", namespace: "test", nodeId, ...overrides },
    nowMs: Date.now(),
    validForMs: hourMs,
  });
}
