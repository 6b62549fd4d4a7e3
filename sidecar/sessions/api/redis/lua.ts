/**
 * Runs untrusted Lua 5.1, which is the Lua of Redis. Strings have one character for each byte.
 *
 * **Isolation.** Only the WebAssembly of `wasmoon-lua5.1` is used. Its JavaScript would offer files
 * and let the memory grow. Here every system call throws. Each run begins by restoring the memory
 * as it was after the prelude, so no state survives from the previous run, however it ended.
 *
 * **Limits.** Exceeding a limit throws a JavaScript exception, which `pcall` cannot catch. Steps
 * are counted by a hook. One step may match a pattern for hours, so V8 also ends a run after some
 * time.
 */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { createContext, Script } from "node:vm";
import { CommandError } from "./command-error.ts";

/** Null is `cjson.null`. Undefined is nil, or what cannot leave Lua, such as a function. */
export type LuaValue = undefined | null | boolean | number | string | Map<LuaValue, LuaValue>;

/** Answers the calls of the function `host`. */
export type LuaHost = (args: readonly LuaValue[]) => LuaValue;

const luaLimits = {
  /** The WebAssembly fixes it, beside a stack of 4 MiB. */
  heapMiB: 16,
  steps: 1_000_000,
  cpuMs: 250,
  /** Of all that Lua passes to the host in one run. Each value counts 64 bytes more. */
  passedBytes: 8 * 1_048_576,
  depth: 1_000,
} as const;

type CFunction = (...args: number[]) => number;
type CName =
  | "__wasm_call_ctors"
  | `emscripten_stack_${"init" | "get_end" | "get_current"}`
  | "_emscripten_stack_restore"
  | "setThrew"
  | "malloc"
  | "free"
  | "luaL_newstate"
  | "luaL_openlibs"
  | "luaL_loadbuffer"
  | `lua_${"checkstack" | "gettop" | "objlen" | "settop" | "type" | "next" | "rawset" | "createtable"}`
  | `lua_${"pcall" | "sethook" | "pushcclosure" | "toboolean" | "tonumber" | "tolstring"}`
  | `lua_push${"nil" | "boolean" | "number" | "lstring" | "lightuserdata"}`;

interface Exports extends Readonly<Record<CName, CFunction>> {
  readonly memory: { readonly buffer: ArrayBuffer };
  readonly __indirect_function_table: {
    get(index: number): CFunction;
    grow(count: number, value: unknown): number;
  };
}

/** The types of Node lack it. */
declare const WebAssembly: {
  RuntimeError: ErrorConstructor;
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { readonly exports: Exports };
};

const types = { boolean: 1, null: 2, number: 3, string: 4, table: 5 } as const;
const countMask = 8;
/** It must cover the heap after the prelude, with the allocator's own marks. That is 45 KB. */
const startHeapBytes = 131_072;
const longJump = new Error("longjmp");

/** One interpreter. */
export class Lua {
  readonly #c: Exports;
  readonly #memory: Buffer;
  readonly #state: number;
  readonly #stackPointer: number;
  /** The static data, and the heap. The stack lies between them, and is empty. */
  readonly #snapshot: readonly (readonly [bytes: Buffer, at: number])[];
  readonly #timed = new Script("run()");
  readonly #context = createContext();
  #host: LuaHost = () => undefined;
  #passedBytes = 0;

  /** @param prelude gets `host`, and returns the function that each run calls. It is trusted. */
  constructor(prelude: string) {
    const c = (this.#c = this.#instantiate());
    this.#memory = Buffer.from(c.memory.buffer);
    c.emscripten_stack_init();
    c.__wasm_call_ctors();
    const state = (this.#state = c.luaL_newstate());
    c.luaL_openlibs(state);
    const name = this.#copy("=prelude\0");
    c.luaL_loadbuffer(state, this.#copy(prelude), prelude.length, name);
    const callHost = (): number => {
      const args = Array.from({ length: c.lua_gettop(state) }, (_, at) => this.#read(at + 1, 0));
      this.#push(this.#host(args), 0);
      return 1;
    };
    c.lua_pushcclosure(state, this.#pointerTo(callHost, [1, 0x7f, 1, 0x7f]), 0);
    if (c.lua_pcall(state, 1, 1, 0) !== 0) throw new Error("the Lua prelude has failed");
    const stop = () => exceeded(`${luaLimits.steps} steps`);
    c.lua_sethook(state, this.#pointerTo(stop, [2, 0x7f, 0x7f, 0]), countMask, luaLimits.steps);
    this.#stackPointer = c.emscripten_stack_get_current();
    const heapEnd = this.#stackPointer + startHeapBytes;
    this.#snapshot = [
      [Buffer.from(this.#memory.subarray(0, c.emscripten_stack_get_end())), 0],
      [Buffer.from(this.#memory.subarray(this.#stackPointer, heapEnd)), this.#stackPointer],
    ];
  }

  /**
   * Calls the prelude's function. A run that was only paused, as in a throttled pod, starts again.
   * @param makeHost is called for each start.
   * @throws {CommandError} beyond a limit.
   */
  run(args: readonly LuaValue[], makeHost: () => LuaHost): LuaValue {
    for (let timeout: number = luaLimits.cpuMs; ; timeout *= 2) {
      const start = process.threadCpuUsage();
      let result: LuaValue;
      this.#host = makeHost();
      this.#context["run"] = () => void (result = this.#call(args));
      try {
        this.#timed.runInContext(this.#context, { timeout });
        return result;
      } catch (error) {
        const { code } = Object.assign({ code: "" }, error);
        if (error instanceof RangeError || error instanceof WebAssembly.RuntimeError)
          exceeded("the stack");
        if (code !== "ERR_SCRIPT_EXECUTION_TIMEOUT") throw error;
        const { user, system } = process.threadCpuUsage(start);
        if ((user + system) / 1_000 > luaLimits.cpuMs / 2) exceeded(`${luaLimits.cpuMs} ms`);
      }
    }
  }

  #call(args: readonly LuaValue[]): LuaValue {
    for (const [bytes, at] of this.#snapshot) this.#memory.set(bytes, at);
    this.#c._emscripten_stack_restore(this.#stackPointer);
    this.#passedBytes = 0;
    for (const arg of args) this.#push(arg, 0);
    if (this.#c.lua_pcall(this.#state, args.length, 1, 0) !== 0) exceeded("the stack");
    return this.#read(1, 0);
  }

  #instantiate(): Exports {
    const env: Record<string | symbol, CFunction> = {
      emscripten_resize_heap: () => exceeded(`${luaLimits.heapMiB} MiB of memory`),
      // These two are `longjmp` and `setjmp`, by which Lua raises and catches its errors.
      _emscripten_throw_longjmp: () => {
        throw longJump;
      },
      invoke_vii: (pointer, first, second) => {
        const stackPointer = this.#c.emscripten_stack_get_current();
        try {
          return this.#c.__indirect_function_table.get(pointer)(first, second);
        } catch (error) {
          if (error !== longJump) throw error;
          this.#c._emscripten_stack_restore(stackPointer);
          return this.#c.setThrew(1, 0);
        }
      },
      environ_sizes_get: () => 0,
      environ_get: () => 0,
    };
    const imports = new Proxy(env, {
      get: (_, name) => env[name] ?? (() => exceeded("its sandbox")),
    });
    const path = createRequire(import.meta.url).resolve("#lua");
    const module = new WebAssembly.Module(readFileSync(path));
    return new WebAssembly.Instance(module, { env: imports, wasi_snapshot_preview1: imports })
      .exports;
  }

  /**
   * A table takes only functions of WebAssembly. So a module imports this one, and exports it.
   * @param signature The parameters and the results, each as a count and types.
   */
  #pointerTo(free: CFunction, signature: readonly [number, number, number, number]): number {
    const name = [4, ...Buffer.from("free")];
    const bytes = [
      [0, ...Buffer.from("asm"), 1, 0, 0, 0],
      [1, 6, 1, 0x60, ...signature],
      [2, 9, 1, 0, ...name, 0, 0],
      [7, 8, 1, ...name, 0, 0],
    ];
    const module = new WebAssembly.Module(Uint8Array.from(bytes.flat()));
    const { exports } = new WebAssembly.Instance(module, { "": { free } });
    return this.#c.__indirect_function_table.grow(1, exports.free);
  }

  #copy(text: string): number {
    const pointer = this.#c.malloc(text.length + 1);
    this.#memory.write(text, pointer, "latin1");
    return pointer;
  }

  #descend(depth: number): void {
    if (depth > luaLimits.depth) exceeded(`${luaLimits.depth} nested tables`);
    if (this.#c.lua_checkstack(this.#state, 3) === 0) exceeded("the stack");
  }

  #push(value: LuaValue, depth: number): void {
    const c = this.#c;
    const state = this.#state;
    if (value === undefined) c.lua_pushnil(state);
    else if (value === null) c.lua_pushlightuserdata(state, 0);
    else if (typeof value === "boolean") c.lua_pushboolean(state, Number(value));
    else if (typeof value === "number") c.lua_pushnumber(state, value);
    else if (typeof value === "string") {
      const pointer = this.#copy(value);
      c.lua_pushlstring(state, pointer, value.length);
      c.free(pointer);
    } else {
      this.#descend(depth);
      c.lua_createtable(state, 0, 0);
      for (const entry of value) {
        for (const part of entry) this.#push(part, depth + 1);
        c.lua_rawset(state, -3);
      }
    }
  }

  /** @param index On the stack, from 1. */
  #read(index: number, depth: number): LuaValue {
    const c = this.#c;
    const state = this.#state;
    const type = c.lua_type(state, index);
    const bytes = type === types.string ? c.lua_objlen(state, index) : 0;
    // A table may contain another many times, so its copy may be far larger than Lua's memory.
    this.#passedBytes += 64 + bytes;
    if (this.#passedBytes > luaLimits.passedBytes) {
      exceeded(`${luaLimits.passedBytes} bytes in its commands, its JSON and its reply`);
    }
    if (type === types.boolean) return c.lua_toboolean(state, index) !== 0;
    if (type === types.number) return c.lua_tonumber(state, index);
    if (type === types.string) {
      const pointer = c.lua_tolstring(state, index, 0);
      return this.#memory.toString("latin1", pointer, pointer + bytes);
    }
    if (type !== types.table) return type === types.null ? null : undefined;
    this.#descend(depth);
    const table = new Map<LuaValue, LuaValue>();
    const top = c.lua_gettop(state);
    for (c.lua_pushnil(state); c.lua_next(state, index) !== 0; c.lua_settop(state, -2)) {
      table.set(this.#read(top + 1, depth + 1), this.#read(top + 2, depth + 1));
    }
    return table;
  }
}

function exceeded(limit: string): never {
  throw new CommandError(
    `ERR the script has exceeded ${limit}. Nothing was changed. Do that work in the application`,
  );
}

/** The table that has these values at 1, 2 and so on. */
export function tableOf(values: readonly LuaValue[]): Map<LuaValue, LuaValue> {
  return new Map(values.map((value, at) => [at + 1, value]));
}
