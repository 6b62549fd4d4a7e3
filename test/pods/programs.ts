/** `node test/pods/programs.ts` builds the programs of a namespace cluster ahead of the tests. */
import { buildPrograms } from "./namespace-rig.ts";

buildPrograms((line) => process.stderr.write(`${line}\n`));
