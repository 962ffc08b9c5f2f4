/* This module writes a server's events as log lines, and analyses logs. Start at `EventLog`. */

import { appendFileSync, writeSync } from 'node:fs';
import { dirname } from 'node:path';
import { styleText } from 'node:util';
import { createLogger, format, type Logger, transports } from 'winston';
import { StartupError } from '../common/errors/startup-error.ts';
import type { ClusterEvent } from '../common/events/cluster-event.ts';
import { escapeControls, escapeMultiline } from '../common/events/control-characters.ts';
import { type EventLevel, toEventMessage } from '../common/events/messages.ts';
import { isOutOfSpaceCode } from '../common/platform/out-of-space.ts';
import { createPrivateFolder } from '../common/platform/private-files.ts';
import { LogFile } from './log-file.ts';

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
  readonly #file: LogFile | undefined;
  #pullSummary: PulledEvent | undefined;
  #commitSummary: CommittedEvent | undefined;
  #lineCountsByKind = new Map<string, number>();
  #timer: NodeJS.Timeout | undefined;

  constructor(options: EventLogOptions) {
    this.#options = options;
    this.#file = openLogFile(options);
    this.#logger = createEventLogger(options, this.#file);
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
    tryToWrite(() => writeSync(process.stderr.fd, line));
    if (file !== undefined) tryToWrite(() => appendFileSync(file, line, { mode: 0o600 }));
  }

  /** Logs a final message and flushes. The process may exit once this resolves. */
  async close(finalMessage: string): Promise<void> {
    clearInterval(this.#timer);
    this.#summarize();
    this.log('info', finalMessage);
    await new Promise(resolve => {
      this.#logger.once('finish', resolve);
      this.#logger.end();
    });
    await this.#file?.flushed();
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

const colorByLevel: Readonly<Record<string, 'yellow' | 'red'>> = {
  warn: 'yellow',
  error: 'red',
};

type Line = { readonly timestamp?: unknown; readonly level: string; readonly message: unknown };

function formatLine(options: EventLogOptions, { timestamp, level, message }: Line): string {
  const { name } = options;
  if (options.format === 'json')
    return JSON.stringify({ time: timestamp, level, server: name, message });
  // Errors carry stack traces, which keep their line breaks.
  const sanitize = level === 'error' ? escapeMultiline : escapeControls;
  return `${timestamp} ${level.padEnd(5)} ${name}  ${sanitize(String(message))}`;
}

function createEventLogger(options: EventLogOptions, file: LogFile | undefined): Logger {
  const colors = options.format === 'json' ? {} : colorByLevel;
  const terminalFormat = format.printf(line => {
    const text = formatLine(options, line);
    const color = colors[line.level];
    return color === undefined ? text : styleText(color, text);
  });
  const logger = createLogger({
    level: 'info',
    format: format.timestamp(),
    transports: [new transports.Console({ format: terminalFormat, eol: '\n' })],
  });
  // A line that cannot be written must not stop a server that can still serve.
  logger.on('error', () => undefined);
  if (!process.stdout.listeners('error').includes(ignoreFullDisk))
    process.stdout.on('error', ignoreFullDisk);
  if (file === undefined) return logger;
  const fileFormat = format.printf(line => formatLine(options, line));
  return logger.add(new transports.Stream({ stream: file, format: fileFormat, eol: '\n' }));
}

/** Standard output may be redirected to a file on a full disk. */
function ignoreFullDisk(error: NodeJS.ErrnoException): void {
  const isUnhandled = process.stdout.listenerCount('error') === 1;
  if (!isOutOfSpaceCode(error) && isUnhandled) throw error;
}

/** Runs a write whose failure must not hide the error that it reports. */
function tryToWrite(write: () => void): void {
  try {
    write();
  } catch {
    // The other destination may still have received the line.
  }
}

function openLogFile(options: EventLogOptions): LogFile | undefined {
  if (options.file === undefined) return undefined;
  createFolder(dirname(options.file));
  return new LogFile(options.file, lineCount => {
    const message = `${lineCount} lines could not be written to this file`;
    const timestamp = new Date().toISOString();
    return `${formatLine(options, { timestamp, level: 'warn', message })}\n`;
  });
}

function createFolder(path: string): void {
  try {
    createPrivateFolder(path, { isShared: true });
  } catch (error) {
    // The server must start on a full disk, or it could not help to free space.
    if (isOutOfSpaceCode(error)) return;
    const { code } = error as NodeJS.ErrnoException;
    throw new StartupError(
      `the log directory ${path} cannot be used (${code}); fix its permissions, or pass ` +
        'another --data-dir',
    );
  }
}
