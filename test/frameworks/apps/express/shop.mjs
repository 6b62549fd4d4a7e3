import { randomUUID } from "node:crypto";
import express from "express";
import session from "express-session";

const { store } = await import(`./${process.argv[2]}.mjs`);
const app = express();
app.use(session({ store, secret: "invented", resave: false, saveUninitialized: false }));
app.get("/form", ({ session }, response) => response.send((session.token ??= randomUUID())));
app.get("/sign-in", (request, response, next) => {
  if (request.query.token !== request.session.token) return response.sendStatus(403);
  request.session.regenerate((error) => {
    if (error) return next(error);
    request.session.user = request.query.user;
    response.send("ok");
  });
});
app.get("/me", ({ session }, response) => {
  response.send(`${session.user ?? "nobody"} ${session.cart ?? ""}`);
});
app.get("/add", async ({ session, query }, response) => {
  if (query.wait) await fetch(query.wait);
  session.cart = (session.cart ?? "") + query.item;
  response.send("ok");
});
app.get("/sign-out", ({ session }, response, next) => {
  session.destroy((error) => (error ? next(error) : response.send("ok")));
});
app.listen(Number(process.env.PORT), "127.0.0.1");
