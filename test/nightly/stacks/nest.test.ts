import { expect, test } from "vitest";
import { startMailQueue } from "../../support/mail-queue.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";
import { application, filesOfPage, postMail } from "./application.ts";

/** These are the settings of `nest new` for CommonJS. */
const compilerOptions = {
  module: "nodenext",
  target: "ES2023",
  isolatedModules: true,
  emitDecoratorMetadata: true,
  experimentalDecorators: true,
  types: ["node", "jest"],
  rootDir: "src",
  outDir: "dist",
  skipLibCheck: true,
  strict: true,
};
const jest = {
  testRegex: ".*\\.spec\\.ts$",
  transform: { "^.+\\.(t|j)s$": "ts-jest" },
  testTimeout: 60_000,
};

const main = `
import { Controller, Get, Module, Post } from "@nestjs/common";
import { NestFactory } from "@nestjs/core";
import { MailsService } from "./mails.service";

@Controller()
class MailsController {
  constructor(private readonly service: MailsService) {}
  @Get() health() {}
  @Post("mails") send() { return this.service.mails.addAndWait({ to: "ann" }); }
}

@Module({ controllers: [MailsController], providers: [MailsService] })
class AppModule {}

void NestFactory.create(AppModule).then((app) =>
  app.enableShutdownHooks().listen(Number(process.env.PORT), "127.0.0.1"),
);`;

const inTestMode = `
import { Capability, Demand, SessionCacheManager } from "spillway";
import { useTestEnvironment } from "spillway/testing";

test("the test mode", async () => {
  const spillway = useTestEnvironment();
  jest.useFakeTimers();
  new Capability("mails", (to: string) => ({ sent: [to] }));
  const mails = new Demand<string>("mails");
  const job = await mails.add("ann", { delayMs: 1_000 });
  await spillway.runDue();
  await spillway.advance(1_000);
  expect(await job.result()).toStrictEqual({ sent: ["ann"] });
  const sessions = new SessionCacheManager({ table: "/logins", create: true });
  await sessions.set("ann", new TextEncoder().encode("signed in"));
  expect(String(await sessions.get("ann"))).toBe("signed in");
  await spillway.reset();
  expect(await spillway.added(mails)).toEqual([]);
});`;

const withSidecar = `
import { Capability, Demand, SessionCacheManager } from "spillway";

test("a sidecar", async () => {
  jest.useFakeTimers();
  const worker = new Capability("mails", (to: string) => "sent to " + to);
  expect(await new Demand<string>("mails").addAndWait("ann")).toBe("sent to ann");
  await worker.close();
});

// The second manager gets EEXIST, which is no \`instanceof Error\` here.
test("a table", async () => {
  const options = { table: String(process.env.TABLE), create: true };
  const [writer, reader] = [new SessionCacheManager(options), new SessionCacheManager(options)];
  await writer.set("ann", "signed in");
  expect(String(await reader.get("ann"))).toBe("signed in");
  await Promise.all([writer.close(), reader.close()]);
});`;

const { folder, run } = application(
  [
    ...["common", "core", "platform-express", "testing"].map((it) => `@nestjs/${it}@12.6.3`),
    "reflect-metadata@0.2.2",
    "rxjs@7.8.2",
    "jest@30.5.2",
    "ts-jest@29.4.16",
    "typescript@6.0.3",
    "@types/jest@30.0.0",
    "@types/node@26.6.13",
  ],
  {
    ...filesOfPage("src/mails.service.ts", "src/mails.service.spec.ts"),
    "package.json": JSON.stringify({ jest }),
    "tsconfig.json": JSON.stringify({ compilerOptions }),
    "src/main.ts": main,
    "src/plain/test-mode.spec.ts": inTestMode,
    "src/plain/sidecar.spec.ts": withSidecar,
  },
);

test("a NestJS application compiles as CommonJS, and runs a job", async () => {
  await run("tsc");
  const { url } = await startMailQueue(folder, ["node", "dist/main.js"]);
  expect(await postMail(url)).toBe("sent to ann");
});

test("its test passes with the command of NestJS", async () => {
  const output = await run("node --experimental-vm-modules node_modules/.bin/jest mails.service");
  expect(output).toMatch(/Tests: +1 passed/);
});

test.for([
  ["in a test", {}],
  ["from the start", { enableGlobally: true }],
] as const)(
  "Jest needs no flag, and exits by itself, with fake timers %s",
  async ([, fakeTimers]) => {
    const { socketPath } = await startMailQueue(temporaryFolder());
    const variables = { SPILLWAY_SOCKET: socketPath, TABLE: `${temporaryFolder()}/table` };
    const config = JSON.stringify({ ...jest, fakeTimers });
    const output = await run(`jest plain --runInBand --config '${config}'`, variables);
    expect(output).toMatch(/Tests: +3 passed/);
    expect(output).not.toMatch(/did not exit|Warning/);
  },
);
