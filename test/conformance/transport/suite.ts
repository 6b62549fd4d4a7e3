import { describe } from "vitest";
import type { HarnessFactory } from "./harness.ts";
import { describeCredit } from "./credit.ts";
import { describeLife } from "./lifecycle.ts";
import { describeMalformed } from "./malformed.ts";
import { describeMessages } from "./messages.ts";
import { describeDuplicates } from "./duplicates.ts";
import { describeOpening } from "./handshake.ts";
import { describeServices } from "./services.ts";
import { describeSilence } from "./timeouts.ts";

/** Everything a PeerTransport promises, whatever carries it. */
export function describeTransport(name: string, create: HarnessFactory): void {
  describe(`PeerTransport over ${name}`, () => {
    describeOpening(create);
    describeMessages(create);
    describeCredit(create);
    describeServices(create);
    describeLife(create);
    describeDuplicates(create);
    // Both wait more than they work: their tests run side by side.
    describeSilence(create);
    describeMalformed(create);
  });
}
