import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { joinParent } from '../../common/platform/thread-channel.ts';
import { mebibyte } from '../../common/types.ts';
import type { CallPosition } from '../../host/custom/code-task.ts';
import type { ChannelReply } from '../../host/custom/isolation/protocol.ts';
import { type ChildSetup, lineTags, readLines, requestFd, responseFd } from './code-pipes.ts';

/* The thread that starts the code process, relays its messages, and kills it beyond its limits. */

export type SupervisorData = {
  readonly replyFlag: Int32Array;
  readonly nodeFlags: readonly string[];
  readonly setup: ChildSetup;
  readonly memoryMaxBytes: number;
};
export type SupervisorRequest = { readonly json: string; readonly limitMs: number };
export type SupervisorReply = { readonly reply: ChannelReply; readonly isNewProcess: boolean };

const checkIntervalMs = 50;
/**
 * The process stops JavaScript at the time limit itself, but cannot interrupt a built-in function.
 * This much later, it is killed, and its successor needs all states again.
 */
const graceMs = 1000;
/** The time for loading the files, and for the work of a request before its first call. */
const loadMaxMs = 60_000;
const prepareMaxMs = 5000;

const { port, data } = joinParent<SupervisorData>();
const { replyFlag, nodeFlags, setup, memoryMaxBytes } = data;
const script = fileURLToPath(new URL('./code-child.js', import.meta.url));

type Ending = { readonly isTimeout: boolean; readonly cause: string };

class Supervisor {
  #child: ChildProcess | undefined;
  /** Set once the process is ending. It is reported in the next reply. */
  #ending: Ending | undefined;
  #isNewProcess = false;
  #request: { limitMs: number; leftMs: number; position: CallPosition | undefined } | undefined;
  #timer: NodeJS.Timeout | undefined;

  handle({ json, limitMs }: SupervisorRequest): void {
    const leftMs = limitMs + (this.#child === undefined ? loadMaxMs : prepareMaxMs);
    this.#request = { limitMs, leftMs, position: undefined };
    if (this.#child === undefined && this.#ending === undefined) this.#start();
    if (this.#child === undefined) this.#reportEnd();
    else {
      (this.#child.stdio[requestFd] as Writable).write(`${json}\n`);
      this.#timer ??= setInterval(() => this.#check(), checkIntervalMs);
    }
  }

  kill(ending: Ending): void {
    this.#ending ??= ending;
    this.#child?.kill('SIGKILL');
  }

  #start(): void {
    const fail = (error: unknown): void => {
      this.#ending = { isTimeout: false, cause: String(error) };
    };
    try {
      const child = spawn(process.execPath, [...nodeFlags, script, JSON.stringify(setup)], {
        stdio: ['ignore', 'inherit', 'inherit', 'pipe', 'pipe'],
        windowsHide: true,
      });
      child.on('error', () => undefined);
      if (child.pid === undefined) fail('the process cannot be started');
      else this.#attach(child);
    } catch (error) {
      fail(error);
    }
  }

  #attach(child: ChildProcess): void {
    this.#child = child;
    this.#isNewProcess = true;
    preferForOomKill(child);
    // A broken pipe means that the process has ended, which `close` reports.
    for (const pipe of child.stdio) pipe?.on('error', () => undefined);
    readLines(child.stdio[responseFd] as Readable, line => this.#read(line));
    // A process that user code has started can keep the pipes open.
    child.on('exit', () => {
      const closePipes = (): void => {
        for (const pipe of child.stdio) pipe?.destroy();
      };
      setTimeout(closePipes, graceMs).unref();
    });
    child.on('close', (code, signal) => {
      this.#ending ??= { isTimeout: false, cause: signal ?? `exit code ${code}` };
      this.#child = undefined;
      this.#reportEnd();
    });
  }

  #read(line: string): void {
    const request = this.#request;
    if (request === undefined || this.#ending !== undefined) return;
    const [tag, text] = [line[0], line.slice(1)];
    if (tag === lineTags.call) {
      if (request.position === undefined) request.leftMs = request.limitMs + graceMs;
      request.position = JSON.parse(text) as CallPosition;
    } else if (tag === lineTags.extended) request.leftMs = Number(text) + graceMs;
    else this.#reply({ type: 'response', json: text });
  }

  /** Counts intervals instead of reading a clock, so that a pause of the machine kills nothing. */
  #check(): void {
    const request = this.#request;
    if (request === undefined) {
      clearInterval(this.#timer);
      this.#timer = undefined;
      return;
    }
    request.leftMs -= checkIntervalMs;
    if (request.leftMs < 0) this.kill({ isTimeout: true, cause: 'it did not respond' });
    else if (readResidentBytes(this.#child) > memoryMaxBytes) {
      const cause = `it used more than ${Math.floor(memoryMaxBytes / mebibyte)} MiB of memory`;
      this.kill({ isTimeout: false, cause });
    }
  }

  #reportEnd(): void {
    if (this.#request === undefined || this.#ending === undefined) return;
    const ending = this.#ending;
    this.#ending = undefined;
    this.#isNewProcess = false;
    this.#reply({ type: 'ended', position: this.#request.position, ...ending });
  }

  #reply(reply: ChannelReply): void {
    port.postMessage({ reply, isNewProcess: this.#isNewProcess } satisfies SupervisorReply);
    this.#request = undefined;
    this.#isNewProcess = false;
    Atomics.store(replyFlag, 0, 1);
    Atomics.notify(replyFlag, 0);
  }
}

/** Makes Linux kill this process, and not the server, when their container runs out of memory. */
function preferForOomKill({ pid }: ChildProcess): void {
  try {
    writeFileSync(`/proc/${pid}/oom_score_adj`, '1000');
  } catch {
    // Other systems have no such setting.
  }
}

/** Returns 0 on systems other than Linux, where only the heap has a limit. */
function readResidentBytes(child: ChildProcess | undefined): number {
  try {
    const status = readFileSync(`/proc/${child?.pid}/status`, 'latin1');
    return 1024 * Number(/^VmRSS:\s*(\d+)/m.exec(status)?.[1] ?? 0);
  } catch {
    return 0;
  }
}

const supervisor = new Supervisor();
port.on('message', (request: SupervisorRequest) => supervisor.handle(request));
port.on('close', () => supervisor.kill({ isTimeout: false, cause: 'the server has stopped' }));
