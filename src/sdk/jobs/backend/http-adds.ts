import type { ResponseBody } from '../../../api/calls/route-request.ts';
import type { JobInput } from '../../../api/jobs/new-jobs.ts';
import { CallMerger } from '../../session/call-merger.ts';
import type { AddedJob, JobBackend } from './backend.ts';

/** Sends the body of `POST /v1/jobs`. */
type PostJobs = (text: string, timeoutMs: number) => Promise<ResponseBody<'POST /v1/jobs'>>;

/** Returns the `add` of the HTTP backend, which merges concurrent calls that have one job each. */
export function createHttpAdd(post: PostJobs, timeoutMs: number): JobBackend['add'] {
  const sendAlone = async (text: string, leftMs: number): Promise<readonly AddedJob[]> => {
    const added = await post(text, leftMs);
    if ('jobs' in added) return added.jobs;
    const { id, state, duplicate } = added;
    return [{ id, state, ...(duplicate ? { duplicate } : {}) }];
  };
  const sendTogether = async (texts: readonly string[], leftMs: number) =>
    (await sendAlone(`[${texts.join()}]`, leftMs)).map(job => [job]);
  const merger = new CallMerger({ sendAlone, sendTogether }, timeoutMs);
  return async (jobs: readonly JobInput[]) => {
    const isSingle = jobs.length === 1;
    // The text is also the copy of the arguments. With a single job, error messages omit its index.
    return await merger.send(JSON.stringify(isSingle ? jobs[0] : jobs), isSingle);
  };
}
