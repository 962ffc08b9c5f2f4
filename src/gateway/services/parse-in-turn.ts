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
import { Thread, ThreadTimeoutError } from '../../common/platform/thread.ts';
import { scheduler } from '../../common/scheduling/scheduler.ts';

/** Parsing takes about 3 ms per KiB, and cannot be divided into steps. */
const inlineMaxBytes = 8 * 1024;
/** An anchor lets a short document expand. */
const anchorByte = '&'.charCodeAt(0);

/** The longest document takes a few seconds. */
const threadTimeoutMs = 60_000;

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

async function readInThread(sent: SentDocument): Promise<DocumentReading> {
  let thread: Thread<SentDocument, DocumentReading> | undefined;
  try {
    thread = new Thread(new URL('./compose-thread.js', import.meta.url), {
      timeoutMs: threadTimeoutMs,
    });
    return await thread.request(sent);
  } catch (error) {
    if (error instanceof ThreadTimeoutError)
      throw new ClusterError('overloaded', `the Compose file cannot be read: ${error.message}`);
    // An application that bundles the gateway lacks the thread's file.
    return readDocument(sent);
  } finally {
    void thread?.stop();
  }
}
