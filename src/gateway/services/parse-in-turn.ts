import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import pLimit from 'p-limit';
import {
  type DeploymentContext,
  type DeploymentRequest,
  type DocumentReading,
  getDeploymentRules,
  readDocument,
  readingToRequest,
  type SentDocument,
} from '../../api/services/parse-deployment.ts';
import { ClusterError } from '../../common/errors/cluster-error.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';

/** Parsing takes about 3 ms per KiB, and cannot be divided into steps. */
const inlineMaxBytes = 8 * 1024;
/** An anchor lets a short document expand. */
const anchorByte = '&'.charCodeAt(0);

const oneThread = pLimit(1);

/** Like `parseDeploymentRequest`, but a long document is parsed in a thread, one at a time. */
export async function parseDeploymentInTurn(
  document: Uint8Array,
  context: DeploymentContext,
  timeoutMs: number,
): Promise<DeploymentRequest> {
  const endsAtMs = performance.now() + timeoutMs;
  const read = (reader: typeof readInThread | typeof readDocument) => {
    if (performance.now() < endsAtMs)
      return reader({ document, name: context.name, rules: getDeploymentRules(context) });
    throw new ClusterError('overloaded', 'too many Compose files are waiting to be read');
  };
  const isShort = document.length <= inlineMaxBytes && !document.includes(anchorByte);
  const reading = isShort
    ? scheduler.admit('Compose').then(() => read(readDocument))
    : oneThread(read, readInThread);
  return readingToRequest(await reading, context);
}

async function readInThread(workerData: SentDocument): Promise<DocumentReading> {
  try {
    const thread = new Worker(new URL('./compose-thread.js', import.meta.url), { workerData });
    return (await once(thread, 'message'))[0];
  } catch {
    // An application that bundles the gateway lacks the thread's file.
    return readDocument(workerData);
  }
}
