/** Asks for a welcome mail to each new user, then prints the results. */
import { Demand } from "spillway";
import type { Sent, WelcomeMail } from "./worker.ts";

const newUsers = [
  { to: "ann@example.com", name: "Ann" },
  { to: "bob@example.com", name: "Bob" },
  { to: "cleo@example.com", name: "Cleo" },
];

const mails = new Demand<WelcomeMail, Sent>("welcome-mails");

// Adding a mail waits only for the queue, and not for a worker. It throws if the queue refuses it.
// Both replicas of this program add every mail. With the same key they get the same job.
const jobs = await mails.addMany(newUsers, (user) => ({ idempotencyKey: user.to }));

// You need not wait for the results, but you can.
for (const job of jobs) {
  try {
    console.log(`sent: ${(await job.result()).subject}`);
  } catch (error) {
    console.log("not sent:", error);
  }
}
