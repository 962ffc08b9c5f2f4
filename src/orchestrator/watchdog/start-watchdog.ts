import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { ResourceOwner } from '../drivers/container/container-labels.ts';
import { sendSignal } from '../drivers/process/process-table.ts';
import type { Driver } from '../spec/driver.ts';

export type WatchdogSettings = { readonly owner: ResourceOwner; readonly usesKubernetes: boolean };

const restartDelayMs = 1000;
/** The entry point is next to this file, bundled or not. */
const scriptPath = fileURLToPath(new URL('./watchdog-process.js', import.meta.url));
/**
 * Restarts the watchdog after SIGKILL or SIGTERM. The shell's command line names neither Node.js
 * nor the product, so it survives a command that kills all their processes by name.
 */
const shellLoop =
  'trap "" HUP USR1; ' +
  'while "$WATCHDOG_PROGRAM" "$WATCHDOG_SCRIPT"; s=$?; [ $s = 137 ] || [ $s = 143 ]; do :; done';

/** Keeps a watchdog running, in its own session, from the moment that the agent has an instance. */
export class WatchdogLauncher {
  readonly #settings: WatchdogSettings;
  #child: ChildProcess | undefined;
  #isClosed = false;

  constructor(owner: ResourceOwner, enabledDrivers: readonly string[] = []) {
    this.#settings = { owner, usesKubernetes: enabledDrivers.includes('kubernetes') };
  }

  wrapDriver(driver: Driver): Driver {
    return {
      checkAvailability: () => driver.checkAvailability(),
      version: () => driver.version(),
      listRunning: async () => {
        const instances = await driver.listRunning();
        if (instances.length > 0) this.#launch();
        return instances;
      },
      start: (spec, signal) => {
        this.#launch();
        return driver.start(spec, signal);
      },
    };
  }

  /** Ends the watchdog. Call this only when no instance is left. */
  close(): void {
    this.#isClosed = true;
    if (this.#child?.pid !== undefined) sendSignal(-this.#child.pid, 'SIGKILL');
  }

  /** Leaves the watchdog running until that of the next agent replaces it. */
  release(): void {
    this.#isClosed = true;
  }

  #launch(): void {
    if (this.#child !== undefined || this.#isClosed) return;
    const env = {
      ...process.env,
      WATCHDOG_PROGRAM: process.execPath,
      WATCHDOG_SCRIPT: scriptPath,
      WATCHDOG_SETTINGS: JSON.stringify(this.#settings),
    };
    const child = spawn('/bin/sh', ['-c', shellLoop], { env, detached: true, stdio: 'ignore' });
    const restart = (reason: string): void => {
      if (this.#child !== child || this.#isClosed) return;
      process.stderr.write(`the watchdog of the services ended (${reason}); restarting it\n`);
      this.#child = undefined;
      setTimeout(() => this.#launch(), restartDelayMs).unref();
    };
    child.once('error', ({ message }) => restart(message));
    child.once('exit', (code, signal) => restart(signal ?? `exit code ${code}`));
    child.unref();
    this.#child = child;
  }
}
