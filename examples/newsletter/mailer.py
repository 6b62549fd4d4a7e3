"""The children. Each sends one mail, by writing it into outbox.txt."""

import spillway

worker = spillway.Worker()


@worker.capability("newsletter-mails")
async def send(mail):
    if mail["to"].endswith(".invalid"):
        raise spillway.RejectError("NO_SUCH_DOMAIN", "The address has no mail server.")
    # A crash can repeat a mail. Its id stays the same, so a mail server can drop the repeat.
    message_id = spillway.current_attempt().id
    with open("outbox.txt", "a") as outbox:
        outbox.write(f"To: {mail['to']}  Read {mail['url']}  Message-Id: {message_id}\n")


worker.run()
