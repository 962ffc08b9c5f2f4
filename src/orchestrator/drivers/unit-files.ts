import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Driver, Running } from '../spec/driver.ts';

/**
 * Wraps a driver so that operators can inspect each instance's spec in `unit.json`. The file exists
 * in the instance's directory from before the start until the instance exits.
 */
export function keepingUnits(driver: Driver, folder: string): Driver {
  const pathOf = (instance: string): string => join(folder, instance, 'unit.json');
  const forget = (instance: string): void => rmSync(pathOf(instance), { force: true });
  const followed = <Found extends Running>(instance: string, running: Found): Found => {
    const end = (): void => forget(instance);
    running.ended.then(end, end);
    return running;
  };
  return {
    problem: () => driver.problem(),
    version: () => driver.version(),
    async found() {
      return (await driver.found()).map(one => followed(one.instance, one));
    },
    async start(work, isUnwanted) {
      const { instance, content } = work;
      mkdirSync(join(folder, instance), { recursive: true, mode: 0o700 });
      writeFileSync(pathOf(instance), content, { mode: 0o600 });
      try {
        return followed(instance, await driver.start(work, isUnwanted));
      } catch (error) {
        forget(instance);
        throw error;
      }
    },
  };
}
