import { setTimeout as wait } from 'node:timers/promises';
import type { Driver, End, Running, Start, Work } from '../spec/driver.ts';
import { unitWorkShape } from '../spec/unit-spec.ts';

const soon = { startMs: 0, endsAfterMs: 0, fails: '' };

/**
 * Pretends to run services, for tests and demos. Faults are configured in the first service's
 * environment: `MOCK_START_MS`, `MOCK_ENDS_AFTER_MS` and `MOCK_FAILS` (`start` or `health`).
 */
export class MockDriver implements Driver {
  async problem(): Promise<undefined> {
    return undefined;
  }

  async version(): Promise<string> {
    return 'runs nothing';
  }

  /** Mock instances exist only in memory, so there is never anything to adopt. */
  async found(): Promise<readonly (Start & Running)[]> {
    return [];
  }

  async start({ content }: Work, isUnwanted: AbortSignal): Promise<Running> {
    const { startMs, endsAfterMs, fails } = faultsIn(content);
    await wait(startMs, undefined, { signal: isUnwanted });
    if (fails === 'start') throw new Error('simulated start failure');
    let end = (_: End): void => undefined;
    const ended = new Promise<End>(resolve => {
      end = resolve;
    });
    const stop = (): void => end({ isSuccess: true, message: 'stopped on request' });
    if (endsAfterMs > 0) {
      setTimeout(() => end({ isSuccess: false, message: 'simulated crash' }), endsAfterMs).unref();
    }
    const check = async (): Promise<string> =>
      fails === 'health' ? 'simulated health check failure' : '';
    return { addresses: [], ended, stop, kill: stop, check };
  }
}

function faultsIn(content: string): typeof soon {
  const [service] = unitWorkShape.parse(JSON.parse(content)).services;
  const {
    MOCK_START_MS: startMs,
    MOCK_ENDS_AFTER_MS: endsAfterMs,
    MOCK_FAILS: fails,
  } = service?.environment ?? {};
  return {
    startMs: Number(startMs ?? soon.startMs),
    endsAfterMs: Number(endsAfterMs ?? soon.endsAfterMs),
    fails: fails ?? soon.fails,
  };
}
