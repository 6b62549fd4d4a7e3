"""Sends the welcome mails, by writing them into outbox.txt."""

import spillway

worker = spillway.Worker()


@worker.capability("welcome-mails")
def send(mail):
    # Your work goes here. When it raises an exception, the mail is tried again.
    subject = f"Welcome, {mail['name']}!"
    with open("outbox.txt", "a") as outbox:
        outbox.write(f"To: {mail['to']}  {subject}\n")
    return {"subject": subject}


# After SIGTERM, the worker finishes its current mail and returns.
worker.run()
