import { once } from 'node:events';
import { getHeapStatistics } from 'node:v8';
import { receiveMessageOnPort } from 'node:worker_threads';
import { type StartedThread, startThread } from '../../common/platform/thread-channel.ts';
import { mebibyte } from '../../common/types.ts';
import type {
  ChannelReply,
  CodeChannel,
  CodeRequest,
} from '../../host/custom/isolation/protocol.ts';
import type { SupervisorData, SupervisorReply, SupervisorRequest } from './code-supervisor.ts';

/** What Node.js itself needs beside the heap. */
const runtimeBytes = 128 * mebibyte;

/**
 * The child process that runs the code of `--machine` files. A thread supervises it, so that the
 * server can wait for a reply with or without blocking, and a stall of the server kills no process.
 */
export class CodeProcess implements CodeChannel {
  readonly #thread: StartedThread;
  /** The thread sets its only element to 1 when it has posted a reply. */
  readonly #replyFlag = new Int32Array(new SharedArrayBuffer(4));
  readonly #onLoaded: () => void;
  #resolve: ((reply: ChannelReply) => void) | undefined;

  /** `onLoaded` is called each time a process has imported the files. */
  constructor(files: readonly string[], onLoaded: () => void) {
    this.#onLoaded = onLoaded;
    // The same heap as the server's, so that any call fits that would fit there.
    const heapBytes = getHeapStatistics().heap_size_limit;
    const data: SupervisorData = {
      replyFlag: this.#replyFlag,
      nodeFlags: [
        ...process.execArgv.filter(flag => !flag.startsWith('--inspect')),
        `--max-old-space-size=${Math.floor(heapBytes / mebibyte)}`,
      ],
      setup: { files, argv: process.argv },
      memoryMaxBytes: heapBytes + runtimeBytes,
    };
    this.#thread = startThread(new URL('./code-supervisor.js', import.meta.url), {
      data,
      execArgv: [],
    });
    this.#thread.port.on('message', (reply: SupervisorReply) =>
      this.#resolve?.(this.#accept(reply)),
    );
  }

  /** Starts the process. Resolves to the cause if it cannot load the files. */
  async start(): Promise<string | undefined> {
    const request: CodeRequest = { changes: [] };
    const reply = await this.send(JSON.stringify(request), 0, 0);
    return reply.type === 'ended' ? reply.cause : undefined;
  }

  send(json: string, limitMs: number, waitMs: number): ChannelReply | Promise<ChannelReply> {
    const { port } = this.#thread;
    const endMs = performance.now() + waitMs;
    port.postMessage({ json, limitMs } satisfies SupervisorRequest);
    // The flag can still be set for the previous reply, so a wake-up does not prove a new one.
    for (let leftMs = waitMs; leftMs > 0; leftMs = endMs - performance.now()) {
      Atomics.wait(this.#replyFlag, 0, 0, leftMs);
      Atomics.store(this.#replyFlag, 0, 0);
      const received = receiveMessageOnPort(port);
      if (received !== undefined) return this.#accept(received.message);
    }
    return new Promise(resolve => {
      this.#resolve = resolve;
    });
  }

  #accept({ reply, isNewProcess }: SupervisorReply): ChannelReply {
    this.#resolve = undefined;
    if (isNewProcess) this.#onLoaded();
    return reply;
  }

  /** Kills the process. A request in flight gets no reply. */
  async close(): Promise<void> {
    const { worker, port } = this.#thread;
    if (worker.threadId < 0) return;
    port.close();
    await once(worker, 'exit');
  }
}
