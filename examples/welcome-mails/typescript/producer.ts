/** Asks for a welcome mail to each new user, then prints the results. */
import { CML, Demand } from "spillway";
import type { Sent, WelcomeMail } from "./worker.ts";

const newUsers = [
  { to: "ann@example.com", name: "Ann" },
  { to: "bob@example.com", name: "Bob" },
  { to: "cleo@example.com", name: "Cleo" },
];

// The program talks only to its own sidecar.
CML.Config.useSidecar(process.env.SPILLWAY_SOCKET ?? "");

const mails = new Demand<WelcomeMail, Sent>({ name: "welcome-mails", json: "welcome-mail" });
mails.announce();

// Adding a mail does not wait for a worker: it returns a ticket.
// Both replicas of this program add every mail. With the same key they get the same ticket.
const tickets = newUsers.map((user) => mails.addWorkItem(user, { idempotencyKey: user.to }));

for (const ticket of tickets) {
  const outcome = await ticket.outcome;
  if (outcome.kind === "result") console.log(`sent: ${outcome.result.subject}`);
  else console.log("not sent:", outcome);
}
await mails.close();
