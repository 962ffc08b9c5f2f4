import { needsStreams } from '../../../machines/journal/streams.ts';
import type { QueryResult } from '../../../machines/runtime/registry.ts';
import { type AccessControl, toAccessRule } from '../../access/access-control.ts';
import type { RpcCaller } from '../../access/rpc-caller.ts';

type Progress = QueryResult<'journal.consumerProgress'>;

const hiddenError = "hidden: reading this error needs journal:read on the consumer's streams";

/** A handler's error often quotes the entry, so only a caller who may read that entry gets its text. */
export const hideConsumerErrors = (
  access: AccessControl,
  caller: RpcCaller,
  { consumers }: Progress,
): Progress => ({
  consumers: consumers.map(consumer =>
    consumer.error === undefined || access.allows(caller, toAccessRule(needsStreams(consumer)))
      ? consumer
      : { ...consumer, error: hiddenError },
  ),
});
