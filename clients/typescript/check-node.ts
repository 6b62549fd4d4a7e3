/** Imported first. On an older Node, a dependency would otherwise fail with an obscure error. */
import { nodeVersionProblem } from "../../runtime/process/node-version.ts";

const problem = nodeVersionProblem(process.versions.node);
if (problem !== undefined) throw new Error(problem);
