/**
 * Jobs that save a step before an upgrade, and sleep until the load ends. Nothing can cut a sleep
 * short, and nobody knows how long the upgrade will take. So `sleeper` of streams-program.ts sleeps
 * again after each wake, and each release reads the checkpoint that the one before has written.
 */
import { eventually } from "../../support/eventually.ts";
import { socketCall } from "../../support/socket-client.ts";
import { endOfJob, get, type StreamsFolder } from "../../torture/streams-folder.ts";

interface Sleeper {
  readonly payload: string;
  readonly id: string;
}

/** Adds a job to a Demand, and waits until it sleeps. */
export async function addSleeper(running: StreamsFolder, demand: string): Promise<Sleeper> {
  const [socketPath = ""] = running.producerSockets();
  const payload = `${demand}/sleeper`;
  const { text } = await socketCall(socketPath, {
    method: "POST",
    path: `/v1/demands/${demand}/jobs`,
    headers: { "content-type": "application/json" },
    body: JSON.stringify(payload),
  });
  const { id } = JSON.parse(text);
  const isAsleep = async () => (await get(socketPath, `/v1/jobs/${id}`)).state === "delayed";
  await eventually(isAsleep, { what: `the sleep of ${payload}`, intervalMs: 100 });
  return { payload, id };
}

/** Call it after the load. @returns a sentence unless the job has ended with its only step. */
export async function checkSleeper(running: StreamsFolder, sleeper: Sleeper): Promise<string[]> {
  const { payload, id } = sleeper;
  const [socketPath = ""] = running.producerSockets();
  const results = running
    .entries()
    .flatMap((it) => (it.type === "stepped" && it.id === id ? it.result : []));
  if (results.length !== 1) return [`${payload} ran its step ${results.length} times`];
  const end = endOfJob(await get(socketPath, `/v1/jobs/${id}`));
  return end === results[0] ? [] : [`${payload} ended with ${end}`];
}
