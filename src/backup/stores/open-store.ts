import { sep } from 'node:path';
import { StartupError } from '../../common/errors/startup-error.ts';
import type { ObjectStore } from './store.ts';

const schemePattern = /^([a-z][a-z\d+.-]*):\/\//i;

/** Whether an argument names the target of a continuous backup, and not a backup file. */
export const isTarget = (argument: string): boolean =>
  argument.endsWith('/') || argument.endsWith(sep) || schemePattern.test(argument);

/** With `onRetry`, a request to S3 is retried for minutes instead of a second. */
export async function openStore(
  target: string,
  onRetry?: (message: string) => void,
): Promise<ObjectStore> {
  const scheme = schemePattern.exec(target)?.[1]?.toLowerCase();
  if (scheme === undefined) return new (await import('./folder-store.ts')).FolderStore(target);
  if (scheme === 's3')
    return new (await import('./s3-store.ts')).S3Store(target, process.env, onRetry);
  throw new StartupError(
    `a target cannot start with ${scheme}://; use a folder with a final slash, or ` +
      's3://BUCKET/PREFIX/ with the address of the store in AWS_ENDPOINT_URL',
  );
}
