import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { LoadedConfiguration } from '../../config/load-configuration.ts';
import { mainPath } from '../node-command.ts';

const restartAfterMs = 1000;
const turnMs = 2000;
/** Turns of ours, and no time: then this process may have stood still, too. */
const silentTurnsMax = 5;
/** An agent that has not begun after so many turns never will. */
const startTurnsMax = 30;
/** One that cannot begin will not do so for being asked again and again. */
const closeTurns = 3;

/** The agent that runs the services of a server: a process of its own, which outlives it. */
export class AgentProcess {
  readonly #node: string;
  readonly #configuration: LoadedConfiguration;
  #child: ChildProcess;
  #hasBegun = false;
  #restart: NodeJS.Timeout | undefined;
  #isStopped = false;

  /**
   * @param configuration what the server has begun with: a file that was edited since could send
   * the next agent to another folder, where it would find nothing of what runs.
   */
  constructor(node: string, configuration: LoadedConfiguration) {
    this.#node = node;
    this.#configuration = configuration;
    this.#child = this.#start();
  }

  #start(): ChildProcess {
    const child = spawn(process.execPath, [mainPath, 'agent', this.#node], {
      // The channel tells it when this process is gone, however it went.
      stdio: ['ignore', 'inherit', 'inherit', 'ipc'],
      detached: true,
    });
    this.#child = child;
    this.#hasBegun = false;
    // Who is gone already does not take it; and one that could not be started has no channel.
    child.send?.(this.#configuration, () => undefined);
    child.once('exit', () => this.#startAgain());
    child.once('error', () => this.#startAgain());
    this.#watch(child);
    return child;
  }

  /** One that hangs is killed: the next one finds what runs, and looks after it. */
  #watch(child: ChildProcess): void {
    let silentTurns = silentTurnsMax - startTurnsMax;
    child.on('message', () => {
      this.#hasBegun = true;
      silentTurns = 0;
    });
    const timer = setInterval(() => {
      silentTurns += 1;
      if (silentTurns > silentTurnsMax) child.kill('SIGKILL');
    }, turnMs);
    child.once('exit', () => clearInterval(timer));
  }

  #startAgain(): void {
    if (this.#isStopped || this.#restart !== undefined) return;
    this.#restart = setTimeout(() => {
      this.#restart = undefined;
      this.#start();
    }, restartAfterMs);
  }

  /** Ends what it runs first. What an agent that has died leaves running, the next one ends. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    clearTimeout(this.#restart);
    for (let turn = 0; turn < closeTurns; turn += 1) {
      const child = isOver(this.#child) ? this.#start() : this.#child;
      const exited = once(child, 'exit').catch(() => undefined);
      // Before it has begun, a signal would end it, and nothing else.
      const begun = once(child, 'message').catch(() => undefined);
      if (!this.#hasBegun) await Promise.race([begun, exited]);
      child.kill('SIGTERM');
      await exited;
      if (child.exitCode === 0) return;
    }
  }
}

const isOver = ({ pid, exitCode, signalCode }: ChildProcess): boolean =>
  pid === undefined || exitCode !== null || signalCode !== null;
