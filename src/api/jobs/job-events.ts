import { type ByteString, decodeUtf8 } from '../../common/codec/byte-string.ts';
import { readStoredJson } from '../../common/codec/stored-json.ts';
import type { WatchChange } from '../../machines/runtime/registry.ts';
import { type EventSerializer, serializeJobEvent } from '../watch-events.ts';

/** The event name `progress` already reports the position of a stream. */
export const progressEventName = 'job_progress';

const parseMember = (name: string, json: ByteString | undefined) =>
  json === undefined ? {} : { [name]: JSON.parse(readStoredJson(json)) as unknown };

/** Like `serializeJobEvent`, with the job's result, the ended attempt's error, or progress. */
export const serializeDetailedJobEvent: EventSerializer<WatchChange<'jobs.details'>> = change => {
  const [state, body, revision] = serializeJobEvent(change);
  const { progress, result, ended } = change;
  const error = ended?.error === undefined ? null : decodeUtf8(ended.error);
  const details = {
    ...(ended && { end: ended.end, error }),
    ...parseMember('result', result),
    ...parseMember('progress', progress),
  };
  return [progress === undefined ? state : progressEventName, { ...body, ...details }, revision];
};
