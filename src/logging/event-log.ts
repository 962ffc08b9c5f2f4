import { appendFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import pc from 'picocolors';
import { createLogger, format, type Logger, transports } from 'winston';
import { StartupError } from '../common/errors/startup-error.ts';
import type { ClusterEvent } from '../common/events/cluster-event.ts';
import { escapeControls, escapeMultiline } from '../common/events/control-characters.ts';
import { type EventLevel, toEventMessage } from '../common/events/messages.ts';
import { makeDirectories } from '../common/platform/make-directory.ts';
import { mebibyte } from '../common/types.ts';

export type LogFormat = 'text' | 'json';
export type EventLogOptions = {
  /** Name shown on each line: the server name, or `client` for a gateway. */
  readonly name: string;
  readonly format: LogFormat;
  /** Log file path. If omitted, lines go only to the terminal. */
  readonly file?: string;
  /** Logs every event immediately, without aggregation or rate limits. Defaults to false. */
  readonly isDebug?: boolean;
};

const fileMaxBytes = 10 * mebibyte;
const logFilesMax = 5;
/** Interval for aggregating frequent events and for rate limiting. */
const summaryIntervalMs = 5000;
/** Maximum lines per event type and interval. Further lines are only counted. */
const linesPerKindMax = 10;

type PulledEvent = Extract<ClusterEvent, { type: 'pulled' }>;
type CommittedEvent = Extract<ClusterEvent, { type: 'committed' }>;

/**
 * Writes cluster events to the terminal and to a rotating log file. To keep a busy cluster from
 * flooding the log, pulls and commits are aggregated and other events are rate limited.
 */
export class EventLog {
  readonly #options: EventLogOptions;
  readonly #logger: Logger;
  #pullSummary: PulledEvent | undefined;
  #commitSummary: CommittedEvent | undefined;
  #lineCountsByKind = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: EventLogOptions) {
    this.#options = options;
    this.#logger = createEventLogger(options);
  }

  emit(event: ClusterEvent): void {
    if (this.#options.isDebug === true) {
      const { level, text } = toEventMessage(event);
      this.log(level, text);
      return;
    }
    // These can occur on every heartbeat, so they are logged only in debug mode.
    if (event.type === 'roundStarted' || event.type === 'pullRefused') return;
    if (event.type === 'pulled') {
      const count = event.count + (this.#pullSummary?.count ?? 0);
      this.#pullSummary = { ...event, count };
      this.#scheduleSummary();
    } else if (event.type === 'committed') {
      this.#commitSummary = event;
      this.#scheduleSummary();
    } else {
      const { level, text } = toEventMessage(event);
      this.#logRateLimited(event.type, level, text);
    }
  }

  /** Logs a rejected message. Rate limited. */
  refused(address: string, reason: string): void {
    this.#logRateLimited('refused', 'warn', `rejected a message from ${address}: ${reason}`);
  }

  /** Logs an unexpected error that failed one request. Rate limited. */
  requestFailed(error: unknown): void {
    const cause = error instanceof Error ? error.stack : error;
    this.#logRateLimited('requestFailed', 'error', `a request failed: ${cause}`);
  }

  log(level: EventLevel, text: string): void {
    this.#logger.log(level, text);
  }

  /** Logs a fatal error synchronously. The asynchronous logger would not flush before the exit. */
  logFatal(text: string): void {
    const { name, file } = this.#options;
    const line = `${new Date().toISOString()} error ${name}  ${text}\n`;
    writeSync(process.stderr.fd, line);
    if (file !== undefined) appendFileSync(file, line);
  }

  /** Logs a final message and flushes. The process may exit once this resolves. */
  close(finalMessage: string): Promise<void> {
    clearInterval(this.#timer);
    this.#summarize();
    this.log('info', finalMessage);
    return new Promise(resolve => {
      this.#logger.once('finish', resolve);
      this.#logger.end();
    });
  }

  #logRateLimited(kind: string, level: EventLevel, text: string): void {
    const count = (this.#lineCountsByKind.get(kind) ?? 0) + 1;
    this.#lineCountsByKind.set(kind, count);
    if (count <= linesPerKindMax) this.log(level, text);
    this.#timer ??= this.#startTimer();
  }

  /** Logs the first event after an idle period at once. Later ones wait for the next summary. */
  #scheduleSummary(): void {
    if (this.#timer !== undefined) return;
    this.#timer = this.#startTimer();
    this.#logProgress();
  }

  #startTimer(): NodeJS.Timeout {
    return setInterval(() => this.#summarize(), summaryIntervalMs).unref();
  }

  #summarize(): void {
    const wasIntervalIdle =
      this.#pullSummary === undefined &&
      this.#commitSummary === undefined &&
      this.#lineCountsByKind.size === 0;
    this.#logProgress();
    for (const [kind, count] of this.#lineCountsByKind) {
      const suppressedCount = count - linesPerKindMax;
      if (suppressedCount > 0)
        this.log('info', `suppressed ${suppressedCount} more "${kind}" lines`);
    }
    this.#lineCountsByKind = new Map();
    if (!wasIntervalIdle) return;
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  #logProgress(): void {
    for (const event of [this.#pullSummary, this.#commitSummary]) {
      if (event === undefined) continue;
      const { level, text } = toEventMessage(event);
      this.log(level, text);
    }
    this.#pullSummary = undefined;
    this.#commitSummary = undefined;
  }
}

const colorByLevel: Readonly<Record<string, (text: string) => string>> = {
  warn: pc.yellow,
  error: pc.red,
};

function createEventLogger({ name, format: lineFormat, file }: EventLogOptions): Logger {
  const createTextFormat = (useColor: boolean) =>
    format.printf(({ timestamp, level, message }) => {
      // Errors carry stack traces, which keep their line breaks.
      const sanitize = level === 'error' ? escapeMultiline : escapeControls;
      const text = `${timestamp} ${level.padEnd(5)} ${name}  ${sanitize(String(message))}`;
      return useColor ? (colorByLevel[level]?.(text) ?? text) : text;
    });
  const jsonFormat = format.printf(({ timestamp, level, message }) =>
    JSON.stringify({ time: timestamp, level, server: name, message }),
  );
  const logger = createLogger({
    level: 'info',
    format: format.timestamp(),
    transports: [
      new transports.Console({
        format: lineFormat === 'json' ? jsonFormat : createTextFormat(true),
      }),
    ],
  });
  // A line that cannot be written must not stop a server that can still serve.
  logger.on('error', () => undefined);
  if (file === undefined) return logger;
  createFolder(dirname(file));
  return logger.add(
    new transports.File({
      filename: file,
      options: { flags: 'a', mode: 0o600 },
      format: lineFormat === 'json' ? jsonFormat : createTextFormat(false),
      maxsize: fileMaxBytes,
      maxFiles: logFilesMax,
      tailable: true,
    }),
  );
}

function createFolder(path: string): void {
  try {
    makeDirectories(path);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(
      `the log directory ${path} cannot be used (${code}); fix its permissions, or pass ` +
        'another --data-dir',
    );
  }
}
