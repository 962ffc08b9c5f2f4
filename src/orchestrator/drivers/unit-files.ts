import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Driver, RunningInstance } from '../spec/driver.ts';

/**
 * Wraps a driver so that operators can inspect each instance's spec in `unit.json`. The file exists
 * in the instance's directory from before the start until the instance exits.
 */
export function withUnitFiles(driver: Driver, folder: string): Driver {
  const getUnitFilePath = (instance: string): string => join(folder, instance, 'unit.json');
  const removeFile = (instance: string): void => rmSync(getUnitFilePath(instance), { force: true });
  const removeOnExit = <Handle extends RunningInstance>(
    instance: string,
    runningInstance: Handle,
  ): Handle => {
    const onExit = (): void => removeFile(instance);
    runningInstance.ended.then(onExit, onExit);
    return runningInstance;
  };
  return {
    checkAvailability: () => driver.checkAvailability(),
    version: () => driver.version(),
    async listRunning() {
      return (await driver.listRunning()).map(runningInstance =>
        removeOnExit(runningInstance.instance, runningInstance),
      );
    },
    async start(spec, signal) {
      const { instance, content } = spec;
      mkdirSync(join(folder, instance), { recursive: true, mode: 0o700 });
      writeFileSync(getUnitFilePath(instance), content, { mode: 0o600 });
      try {
        return removeOnExit(instance, await driver.start(spec, signal));
      } catch (error) {
        removeFile(instance);
        throw error;
      }
    },
  };
}
