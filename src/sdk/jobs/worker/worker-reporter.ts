import { outcomeFromError } from './handler-outcome.ts';

type ErrorEmitter = {
  readonly name: string;
  listenerCount(event: 'error'): number;
  emit(event: 'error', error: Error): boolean;
};

/** Reports a worker's problems as `error` events, or as process warnings if it has no listener. */
export class WorkerReporter {
  readonly #worker: ErrorEmitter;
  #lastMessage: string | undefined;

  constructor(worker: ErrorEmitter) {
    this.#worker = worker;
  }

  /** Reports an error. Repeats of the same message are suppressed until `reset`. */
  reportError(thrownValue: unknown): void {
    const { error, request } = outcomeFromError(thrownValue);
    if (request.error === this.#lastMessage) return;
    this.#lastMessage = request.error;
    if (this.#worker.listenerCount('error') > 0) this.#worker.emit('error', error);
    else this.warn(request.error);
  }

  reset(): void {
    this.#lastMessage = undefined;
  }

  warn(message: string): void {
    process.emitWarning(`worker ${this.#worker.name}: ${message}`);
  }

  /** Emits an event whose listener must not disturb the caller if it throws. */
  notify(emit: () => void): void {
    try {
      emit();
    } catch (error) {
      this.reportError(error);
    }
  }
}
