import { setTimeout as wait } from 'node:timers/promises';
import type { Driver, ExitResult, InstanceSpec, RunId, RunningInstance } from '../spec/driver.ts';
import { unitSpecSchema } from '../spec/unit-spec.ts';

const noFaults = { startMs: 0, endsAfterMs: 0, failingPhase: '' };

/**
 * Pretends to run services, for tests and demos. Faults are configured in the first service's
 * environment: `MOCK_START_MS`, `MOCK_ENDS_AFTER_MS` and `MOCK_FAILS` (`start` or `health`).
 */
export class MockDriver implements Driver {
  async checkAvailability(): Promise<undefined> {
    return undefined;
  }

  async version(): Promise<string> {
    return 'runs nothing';
  }

  /** Mock instances exist only in memory, so there is never anything to adopt. */
  async listRunning(): Promise<readonly (RunId & RunningInstance)[]> {
    return [];
  }

  async start({ content }: InstanceSpec, signal: AbortSignal): Promise<RunningInstance> {
    const { startMs, endsAfterMs, failingPhase } = parseFaults(content);
    await wait(startMs, undefined, { signal });
    if (failingPhase === 'start') throw new Error('simulated start failure');
    const { promise: ended, resolve: resolveExit } = Promise.withResolvers<ExitResult>();
    const stop = (): void => resolveExit({ isSuccess: true, message: 'stopped on request' });
    if (endsAfterMs > 0) {
      setTimeout(
        () => resolveExit({ isSuccess: false, message: 'simulated crash' }),
        endsAfterMs,
      ).unref();
    }
    const check = async (): Promise<string> =>
      failingPhase === 'health' ? 'simulated health check failure' : '';
    return { addresses: [], ended, stop, kill: stop, check };
  }
}

function parseFaults(content: string): typeof noFaults {
  const [service] = unitSpecSchema.parse(JSON.parse(content)).services;
  const {
    MOCK_START_MS: startMs,
    MOCK_ENDS_AFTER_MS: endsAfterMs,
    MOCK_FAILS: failingPhase,
  } = service?.environment ?? {};
  return {
    startMs: Number(startMs ?? noFaults.startMs),
    endsAfterMs: Number(endsAfterMs ?? noFaults.endsAfterMs),
    failingPhase: failingPhase ?? noFaults.failingPhase,
  };
}
