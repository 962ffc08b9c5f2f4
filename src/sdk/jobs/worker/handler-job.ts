import type { DeliveredJob } from '../backend/backend.ts';
import { unsupportedJobFields, unsupportedJobMethods } from '../bullmq/advice.ts';
import { describeRejectedFields, describeRejectedMethods } from '../bullmq/unsupported.ts';
import type { Job } from '../job.ts';

/** A job as it is passed to a handler. */
export class HandlerJob<Data, Type extends string> implements Job<Data, Type> {
  readonly id: string;
  readonly queue: string;
  readonly type: Type;
  readonly data: Data;
  readonly dataText: string;
  readonly group: string | null;
  readonly priority: number;
  readonly attempt: number;
  readonly maxAttempts: number;
  readonly token: number;
  readonly addedAt: string;
  readonly progress: unknown;

  constructor(body: DeliveredJob) {
    this.id = body.id;
    this.queue = body.queue;
    this.type = body.type as Type;
    this.data = body.payload as Data;
    this.dataText = body.payloadText;
    this.group = body.group;
    this.priority = body.priority;
    this.attempt = body.attempt;
    this.maxAttempts = body.max_attempts;
    this.token = body.token;
    this.addedAt = body.added_at;
    this.progress = body.progress;
  }
}
Object.defineProperties(HandlerJob.prototype, {
  ...describeRejectedMethods('job', unsupportedJobMethods),
  ...describeRejectedFields('job', unsupportedJobFields),
});
