import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { isIP, type Socket } from 'node:net';
import { text } from 'node:stream/consumers';
import { system } from '../platform/system.ts';
import type { Addresses } from './name-resolver.ts';

const processesMax = 64;
const processTimeoutMs = 120_000;
/** getent has this one code for an unknown name and for a name server that fails. */
const noResultExitCode = 2;

let processCount = 0;

/**
 * Looks a name up with getent(1), which follows the same system settings as `dns.lookup`. It does
 * not keep this process alive. Resolves to undefined if the program is missing or cannot be run.
 */
export async function lookUpInProcess(name: string): Promise<Addresses | undefined> {
  // A name must not pass for an option, and only Node.js is sure to encode international ones.
  const isPlainName = /^\w[\w.-]*$/.test(name);
  if (process.platform !== 'linux' || !isPlainName || processCount >= processesMax)
    return undefined;
  processCount += 1;
  const { exitCode, output = '' } = (await runGetent(name).catch(() => undefined)) ?? {};
  processCount -= 1;
  if (exitCode === noResultExitCode) throw createNoResultError(name);
  const addresses = [...new Set(output.match(/^\S+/gm))]
    .map(address => ({ address, family: isIP(address) }))
    .filter(({ family }) => family !== 0);
  return exitCode === 0 && addresses.length > 0 ? addresses : undefined;
}

export const createNotFoundError = (hostname: string): Error =>
  Object.assign(new Error(`${hostname} has no address`), { code: 'ENOTFOUND', hostname });

/** `reason` replaces the code in messages, which would claim that the name is unknown. */
export const createNoResultError = (hostname: string): Error =>
  Object.assign(createNotFoundError(hostname), {
    reason: 'either the name server failed, or it has no address for the name',
  });

async function runGetent(name: string): Promise<{ exitCode: unknown; output: string }> {
  const child = spawn('/usr/bin/getent', ['ahosts', name], { stdio: ['ignore', 'pipe', 'ignore'] });
  await once(child, 'spawn');
  child.unref();
  (child.stdout as Partial<Socket>).unref?.();
  const timer = system.setTimeout(() => child.kill('SIGKILL'), processTimeoutMs).unref();
  try {
    const [output, [exitCode]] = await Promise.all([text(child.stdout), once(child, 'exit')]);
    return { exitCode, output };
  } finally {
    system.clearTimeout(timer);
  }
}
