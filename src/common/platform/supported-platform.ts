import { StartupError } from '../errors/startup-error.ts';

/** Throws a StartupError on native Windows, which lacks process groups. */
export function assertPosixPlatform(feature: string): void {
  if (process.platform !== 'win32') return;
  throw new StartupError(
    `${feature} is not supported on native Windows. Run it in WSL 2, with its files on the ` +
      'Linux file system (not under /mnt/c), or in a Linux container',
  );
}
