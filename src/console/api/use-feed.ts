import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { RouteRequest } from '../../api/calls/route-request.ts';
import { isVisible } from '../state/environment.ts';
import { useStore } from '../state/store.ts';
import { ApiError, type ErrorCode, send, toApiError } from './http.ts';

/** `data` is left unparsed, because a busy stream drops most events before they are shown. */
export type FeedEvent = { readonly number: number; readonly name: string; readonly data: string };

export type Feed = {
  /** The latest events, oldest first. */
  readonly events: readonly FeedEvent[];
  readonly status: 'connecting' | 'live' | 'no leader' | 'paused';
  readonly error?: ApiError | undefined;
  /** The servers whose events are missing, because they did not respond. */
  readonly missing?: string | undefined;
};

export type FeedOptions = {
  /** Reopens the stream when it changes. The events stay until then, also during a pause. */
  readonly version?: string;
  /** Orders events that do not arrive in order. It must not change. */
  readonly compare?: (a: FeedEvent, b: FeedEvent) => number;
  /** Called before a stream starts over because its position is gone. It must not change. */
  readonly onRestart?: () => void;
};

const eventsMax = 200;
/** Limits the memory of a feed of large values. The latest event is always kept. */
const charactersMax = 4_000_000;
const renderIntervalMs = 250;
const reconnectDelayMs = 2000;
/** The gateway sends something every 10 s, so a longer silence means that the connection is dead. */
const silenceMaxMs = 15_000;
/** The gateway sends this comment every 2 s while it knows no leader. */
const noLeaderPattern = /^:no leader$/m;
const controlEvents = new Set(['start', 'progress', 'position']);
const lostPositionCodes = new Set<ErrorCode | undefined>(['forgotten', 'future', 'restored']);
const errorEvents = new Set(['end', 'unavailable']);

/**
 * Follows an event stream. It uses `fetch`, because `EventSource` cannot send a token. A page must
 * open at most one feed, to leave connections for its other requests.
 */
export function useFeed(
  request: RouteRequest | undefined,
  isPaused: boolean,
  options: FeedOptions,
): Feed {
  const follower = useRef<Follower | undefined>(undefined);
  if (follower.current?.request.path !== request?.path) {
    follower.current = request && new Follower(request, options);
  }
  const { current } = follower;
  const isActive = useStore(isVisible) && !isPaused;
  const [, setShown] = useState<Feed>();
  useEffect(() => {
    if (current === undefined || !isActive) return;
    const controller = new AbortController();
    void current.follow(controller.signal);
    const timer = setInterval(() => setShown(current.feed), renderIntervalMs);
    return () => {
      controller.abort();
      clearInterval(timer);
    };
  }, [current, isActive, options.version]);
  const feed = current?.feed ?? { events: [], status: 'connecting' };
  return isPaused ? { events: feed.events, status: 'paused' } : feed;
}

/** Keeps the latest events of a stream, and resumes it after an interruption. */
class Follower {
  readonly request: RouteRequest;
  feed: Feed = { events: [], status: 'connecting' };
  readonly #options: FeedOptions;
  #lastEventId: string | undefined;
  #eventCount = 0;

  constructor(request: RouteRequest, options: FeedOptions) {
    this.request = request;
    this.#options = options;
  }

  async follow(signal: AbortSignal): Promise<void> {
    this.feed = { ...this.feed, status: 'connecting' };
    while (!signal.aborted) {
      const silence = new SilenceTimer();
      const error = await this.#read(AbortSignal.any([signal, silence.signal]), silence).then(
        () => undefined,
        toApiError,
      );
      silence.stop();
      if (signal.aborted) return;
      this.feed = { ...this.feed, status: 'connecting', error };
      await new Promise(resolve => setTimeout(resolve, reconnectDelayMs));
      if (signal.aborted || !lostPositionCodes.has(error?.code)) continue;
      this.#lastEventId = undefined;
      this.#options.onRestart?.();
    }
  }

  async #read(signal: AbortSignal, silence: SilenceTimer): Promise<void> {
    const lastEventId = this.#lastEventId;
    const { body, headers } = await send(this.request, {
      accept: 'text/event-stream',
      lastEventId,
      signal,
    });
    if (body === null) return;
    // A stream that cannot resume starts over, and may repeat events.
    const events = lastEventId === undefined ? [] : this.feed.events;
    this.feed = { events, status: 'live', missing: headers.get('X-Raft-Missing') ?? undefined };
    const messages: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: message => messages.push(message) });
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    for (;;) {
      const { value } = await reader.read().catch(() => ({ value: undefined }));
      if (value === undefined) return;
      silence.restart();
      this.feed = { ...this.feed, status: noLeaderPattern.test(value) ? 'no leader' : 'live' };
      parser.feed(value);
      this.#append(messages.splice(0));
    }
  }

  #append(messages: readonly EventSourceMessage[]): void {
    const events = [...this.feed.events];
    for (const { id, event: name = '', data } of messages) {
      this.#lastEventId = id ?? this.#lastEventId;
      if (errorEvents.has(name) || controlEvents.has(name)) continue;
      this.#eventCount += 1;
      events.push({ number: this.#eventCount, name, data });
    }
    if (this.#options.compare !== undefined) events.sort(this.#options.compare);
    this.feed = { ...this.feed, events: keepLatest(events) };
    const end = messages.find(({ event = '' }) => errorEvents.has(event));
    if (end === undefined) return;
    const { code, detail }: { code: ErrorCode; detail: string } = JSON.parse(end.data);
    throw new ApiError(code, detail);
  }
}

/** Aborts its signal after `silenceMaxMs` without a restart. */
class SilenceTimer {
  readonly #controller = new AbortController();
  readonly signal = this.#controller.signal;
  #timer: number | undefined;

  constructor() {
    this.restart();
  }

  restart(): void {
    this.stop();
    this.#timer = window.setTimeout(() => this.#controller.abort(), silenceMaxMs);
  }

  stop(): void {
    clearTimeout(this.#timer);
  }
}

function keepLatest(events: readonly FeedEvent[]): FeedEvent[] {
  const latest = events.slice(-eventsMax);
  let characters = latest.reduce((sum, { data }) => sum + data.length, 0);
  while (characters > charactersMax && latest.length > 1) {
    characters -= latest.shift()?.data.length ?? 0;
  }
  return latest;
}
