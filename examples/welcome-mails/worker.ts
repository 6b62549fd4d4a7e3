/** A worker with the SDK, which keeps long work from going to another worker. */
import { appendFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { Capability, CML } from "spillway";

type WelcomeMail = { to: string; name: string };

// The sidecar of this program.
CML.Config.useSidecar(process.env.SPILLWAY_SOCKET ?? "");

const mails = new Capability(
  { name: "welcome-mails", json: "welcome-mail" },
  async ({ to, name }: WelcomeMail) => {
    // Your work goes here. When it throws an error, the mail is tried again.
    await sleep(1_000);
    await appendFile("outbox.txt", `To: ${to}  Welcome, ${name}!\n`);
    return { sentBy: "worker.ts" };
  },
);

// Finishes the mail in hand when `spillway up` ends.
process.once("SIGTERM", () => void mails.close());
