/** The worker. It knows nothing of the database. */
import { Capability } from "spillway";

export interface Mail {
  readonly to: string;
  readonly order: number;
}

const mailer = new Capability<Mail>("order-mails", ({ to, order }) => {
  console.log(`To: ${to}  Thank you for order ${order}.`);
});

process.once("SIGTERM", () => void mailer.close());
