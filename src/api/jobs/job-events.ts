import { decodeUtf8 } from '../../common/codec/byte-string.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import { type EventSerializer, serializeJobEvent } from '../watch-events.ts';
import { stringifyWithRaw } from './job-body.ts';

/** The event name `progress` already reports the position of a stream. */
export const progressEventName = 'job_progress';

/** Like `serializeJobEvent`, with the job's result, the ended attempt's error, or progress. */
export const serializeDetailedJobEvent: EventSerializer<
  WatchChange<'jobs.details'>,
  string
> = change => {
  const [state, body, revision] = serializeJobEvent(change);
  const { progress, result, ended } = change;
  const error = ended?.error === undefined ? null : decodeUtf8(ended.error);
  const fields = { ...body, ...(ended && { end: ended.end, error }) };
  // In JSON, a line break is only white space. In the stream, it would end the event's data.
  const text = stringifyWithRaw(fields, { result, progress }).replaceAll(/[\r\n]/g, ' ');
  return [progress === undefined ? state : progressEventName, text, revision];
};
