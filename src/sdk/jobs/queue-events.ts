import { EventEmitter } from 'node:events';
import { queueName } from '../../api/jobs/job-fields.ts';
import { assertArgument } from '../../common/errors/arguments.ts';
import { isAccessError } from '../../common/errors/cluster-error.ts';
import type { JobState } from '../../machines/jobs/job.ts';
import { type AccessOptions, resolveAccess } from '../http/access-options.ts';
import { clusterSchema, queueEventsOptionsSchema } from './argument-schemas.ts';
import type { QueueEvent } from './backend.ts';
import { type Cluster, createBackend } from './create-backend.ts';

type Events = { [State in JobState | 'removed']: [event: QueueEvent] } & { error: [error: Error] };

/**
 * Emits an event for each future state change of a queue's jobs. Events are named after the new
 * state (`done`, `failed`, …) or `removed`. `error` means that events may have been missed. No
 * events follow an error with the code `unauthenticated` or `permissionDenied`.
 */
export class QueueEvents extends EventEmitter<Events> {
  readonly #stop: () => void;

  constructor(cluster: Cluster, queue: string, options: AccessOptions = {}) {
    super();
    assertArgument('new QueueEvents', 'cluster', clusterSchema, cluster);
    assertArgument('new QueueEvents', 'queue', queueName, queue);
    assertArgument('new QueueEvents', 'options', queueEventsOptionsSchema, options);
    const backend = createBackend(cluster, resolveAccess('new QueueEvents', cluster, options));
    const stop = backend.watch(queue, {
      onEvent: event => this.emit(event.state, event),
      onError: error => {
        // An `error` event without a listener would crash the process.
        if (this.listenerCount('error') > 0) this.emit('error', error);
        else if (isAccessError(error))
          process.emitWarning(`events of queue ${queue} stopped: ${error.message}`);
      },
    });
    this.#stop = () => {
      stop();
      backend.close();
    };
  }

  close(): void {
    this.#stop();
  }
}
