import { describeKeptFailures } from '../../../api/jobs/kept-failures.ts';
import type { JobBackend } from '../backend/backend.ts';

/** Requeues a job, with a process warning if some of its steps stay failed. */
export async function retryJob(backend: JobBackend, id: string, queue?: string): Promise<void> {
  const kept = await backend.applyAction(id, 'retry', queue);
  if (kept === undefined) return;
  process.emitWarning(
    describeKeptFailures(id, kept, step => `call queue.retry(id, { from: ${step} })`),
  );
}
