import { existsSync, writeFileSync } from 'node:fs';
import { StartupError } from '../../common/errors/startup-error.ts';
import { nextFreePort } from '../support/next-free-port.ts';

/**
 * First port to try for the local servers. It is below the ephemeral port range, which starts at
 * 32768.
 */
const firstPort = 17_051;
const serverCount = 3;

/**
 * Writes a configuration with three local servers if `path` does not exist. The file is kept so
 * that other commands can find the cluster and the user can edit it.
 */
export async function ensureConfiguration(
  path: string,
  log: (text: string) => void,
): Promise<void> {
  if (existsSync(path)) return;
  const nodes: Record<string, { host: string; port: number }> = {};
  let port = firstPort;
  for (let index = 0; index < serverCount; index += 1) {
    port = await nextFreePort('127.0.0.1', port);
    nodes[`n${index}`] = { host: 'localhost', port };
    port += 1;
  }
  try {
    writeFileSync(path, `${JSON.stringify({ nodes }, undefined, 2)}\n`, { flag: 'wx' });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(
      `the configuration ${path} cannot be written (${code}); pass --config FILE, or run ` +
        'from a writable directory',
    );
  }
  log(`created ${path} with ${serverCount} servers on this machine`);
}
