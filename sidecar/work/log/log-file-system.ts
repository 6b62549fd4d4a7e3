/** The write-ahead log's port to the file system. Tests replace it to simulate a power cut. */
import {
  closeSync,
  copyFileSync,
  fdatasyncSync,
  openSync,
  readdirSync,
  readFileSync,
  statfsSync,
  truncateSync,
  writeSync,
} from "node:fs";
import { type FileHandle, open, readFile, rm, writeFile } from "node:fs/promises";

export type LogFileHandle = Pick<
  FileHandle,
  "fd" | "appendFile" | "truncate" | "datasync" | "sync" | "close"
>;

/** Each function behaves like Node's of the same name. */
export interface LogFileSystem {
  statfsSync(folder: string): { readonly bsize: number; readonly blocks: number };
  readdirSync(folder: string): string[];
  readFileSync(path: string): Buffer;
  copyFileSync(from: string, to: string): void;
  truncateSync(path: string, length: number): void;
  openSync(path: string, flags: "r"): number;
  writeSync(fd: number, bytes: Uint8Array): number;
  fdatasyncSync(fd: number): void;
  closeSync(fd: number): void;
  open(path: string, flags?: "ax", mode?: number): Promise<LogFileHandle>;
  readFile(path: string): Promise<Buffer>;
  writeFile(path: string, bytes: Buffer, options: { readonly flush: boolean }): Promise<void>;
  rm(path: string, options?: { readonly force: boolean }): Promise<void>;
}

export const nodeFileSystem: LogFileSystem = {
  statfsSync,
  readdirSync,
  readFileSync,
  copyFileSync,
  truncateSync,
  openSync,
  writeSync,
  fdatasyncSync,
  closeSync,
  open,
  readFile,
  writeFile,
  rm,
};
