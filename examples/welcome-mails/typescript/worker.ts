/** Sends the welcome mails, by writing them into outbox.txt. */
import { appendFile } from "node:fs/promises";
import { Capability } from "spillway";

export type WelcomeMail = { to: string; name: string };
export type Sent = { subject: string };

const mails = new Capability("welcome-mails", async (mail: WelcomeMail): Promise<Sent> => {
  // Your work goes here. When it throws an error, the mail is tried again.
  const subject = `Welcome, ${mail.name}!`;
  await appendFile("outbox.txt", `To: ${mail.to}  ${subject}\n`);
  return { subject };
});

// The worker finishes its current mail before it exits.
process.once("SIGTERM", () => void mails.close());
