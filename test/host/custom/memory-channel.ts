import type { CallPosition } from '../../../src/host/custom/code-task.ts';
import type {
  ChannelReply,
  CodeChannel,
  CodeRequest,
} from '../../../src/host/custom/isolation/protocol.ts';
import { TaskServer } from '../../../src/host/custom/isolation/task-server.ts';
import type { MachineDefinition } from '../../../src/machines/contract/definition.ts';
import { runWithin } from '../../../src/server/core/run-within.ts';

/** A code process within the test's process. The test decides when it is late and when it ends. */
export class MemoryChannel implements CodeChannel {
  definitions: readonly MachineDefinition[] = [];
  /** How long the next replies take. The server gets them at once if it waits that long. */
  delayMs = 0;
  /** The types of the changes that the server has sent. */
  readonly changes: string[] = [];
  server = this.#createServer();
  #position: CallPosition | undefined;
  #ended: ChannelReply | undefined;

  /** Ends the process, from user code or between two requests. Returns false if it has ended. */
  crash(): boolean {
    if (this.#ended) return false;
    this.#ended = { type: 'ended', position: this.#position, isTimeout: false, cause: 'SIGABRT' };
    return true;
  }

  send(json: string, _limitMs: number, waitMs: number): ChannelReply | Promise<ChannelReply> {
    const request = JSON.parse(json) as CodeRequest;
    for (const { type } of request.changes) this.changes.push(type);
    const response = this.#ended ? undefined : this.server.handle(request);
    const reply = this.#ended ?? { type: 'response', json: JSON.stringify(response) };
    if (this.#ended) this.server = this.#createServer();
    [this.#ended, this.#position] = [undefined, undefined];
    return waitMs > this.delayMs ? reply : Promise.resolve(reply);
  }

  #createServer(): TaskServer {
    const getDefinitions = () => this.definitions;
    return new TaskServer({
      get definitions() {
        return getDefinitions();
      },
      runWithin,
      slice: () => () => false,
      onCall: position => {
        this.#position = position;
      },
      onExtended: () => undefined,
    });
  }
}
