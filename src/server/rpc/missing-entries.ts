import { rejectIfDiverged } from '../../host/core/rejection.ts';
import { rejectIfUpgrading } from '../../host/core/upgrading.ts';
import { listMissingEntries } from '../../host/journal/journal-inventory.ts';
import { getJournal } from '../../host/journal/journal-reader.ts';
import type { ListMissingEntriesReply } from '../../transport/generated/gossipraft/ListMissingEntriesReply.ts';
import type { ListMissingEntriesRequest__Output as ListRequest } from '../../transport/generated/gossipraft/ListMissingEntriesRequest.ts';
import { type ServerContext, toSources } from '../core/server-context.ts';
import type { UnaryHandler } from './handlers.ts';
import { hostRejectionToRefusal } from './rejections.ts';

const listedRangesMax = 100_000;

/** Handles ListMissingEntries on any member. */
export const createMissingEntriesHandler =
  (context: ServerContext): UnaryHandler<ListRequest, ListMissingEntriesReply> =>
  (_, reply) => {
    const rejection = rejectIfUpgrading(context) ?? rejectIfDiverged(context);
    if (rejection !== undefined) return reply({ refused: hostRejectionToRefusal(rejection) });
    const { lastSeq } = getJournal(context.applyLoop.state);
    reply({ ranges: listMissingEntries(toSources(context)).slice(0, listedRangesMax), lastSeq });
  };
