/**
 * This program tests a seqlock with two threads on shared memory. The writer rewrites 16 words
 * between two increments of a sequence number. The reader accepts a read if the number has not
 * changed. The program prints how many reads were consistent and how many were torn.
 * With the argument `plain`, the reader loads the number without memory ordering.
 */
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { TableMemory } from "../../../sidecar/sessions/table/table-memory.ts";

const sequenceWord = 0;
const first = 16;
const end = 32;
const stop = 48;
const rounds = 3_000_000;

class PlainMemory extends TableMemory {
  override load(word: number): number {
    return this.words[word] ?? 0;
  }
}

function write(memory: TableMemory): void {
  parentPort?.postMessage("writing");
  for (let value = 0; Atomics.load(memory.words, stop) === 0; value = (value + 2) % 1_000_000) {
    memory.storeInOrder(sequenceWord, value + 1);
    for (let word = first; word < end; word += 1) memory.setWord(word, value);
    memory.storeInOrder(sequenceWord, value + 2);
    // Readers need time in which nothing changes.
    for (let pause = 0; pause < 64; pause += 1) memory.setWord(stop + 1, pause);
  }
}

/** The loads have no loop or store between them, so the compiler is free to reorder them. */
function seqlockRead(memory: TableMemory): "changing" | "torn" | "whole" {
  const { words } = memory;
  const before = memory.load(sequenceWord);
  const sum = (words[16] ?? 0) + (words[19] ?? 0) + (words[22] ?? 0) + (words[25] ?? 0);
  const other = (words[31] ?? 0) + (words[28] ?? 0) + (words[23] ?? 0) + (words[17] ?? 0);
  if (memory.load(sequenceWord) !== before || before % 2 === 1) return "changing";
  return sum === other ? "whole" : "torn";
}

if (isMainThread) {
  const buffer = new SharedArrayBuffer(4_096);
  const isPlain = process.argv[2] === "plain";
  const memory = isPlain ? new PlainMemory(buffer) : new TableMemory(buffer);
  const seen = { changing: 0, torn: 0, whole: 0 };
  const writer = new Worker(new URL(import.meta.url), { workerData: buffer });
  writer.once("message", () => {
    // On a busy machine the writer may get no processor while the first rounds run.
    do {
      for (let round = 0; round < rounds; round += 1) seen[seqlockRead(memory)] += 1;
    } while (seen.changing === 0 || seen.whole === 0 || (isPlain && seen.torn === 0));
    Atomics.store(memory.words, stop, 1);
    process.stdout.write(JSON.stringify(seen));
  });
} else {
  write(new TableMemory(workerData as SharedArrayBuffer));
}
