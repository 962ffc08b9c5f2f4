import { unwatchFile, watchFile } from 'node:fs';
import { StartupError } from '../common/errors/startup-error.ts';
import { type LoadedConfiguration, loadConfiguration } from './load-configuration.ts';

/** Polling interval. `fs.watch` misses files that editors replace, and fails on some volumes. */
const pollIntervalMs = 500;

export type ConfigurationListener = {
  changed(configuration: LoadedConfiguration): void;
  /** Called with the error message when the changed file is invalid. */
  invalid(message: string): void;
};

/** Notifies the listener of every later change to the file. Returns a function to stop watching. */
export function watchConfiguration(path: string, listener: ConfigurationListener): () => void {
  const reload = (): void => {
    let configuration: LoadedConfiguration;
    try {
      configuration = loadConfiguration(path);
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      listener.invalid(error.message);
      return;
    }
    listener.changed(configuration);
  };
  watchFile(path, { interval: pollIntervalMs, persistent: false }, reload);
  return () => unwatchFile(path, reload);
}
