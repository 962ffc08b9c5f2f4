import type { ServerWritableStream } from '@grpc/grpc-js';
import { MalformedBytes } from '../../../common/codec/byte-reader.ts';
import type { JournalFilter } from '../../../common/journal-filter.ts';
import type { TailReader } from '../../../common/journal-position.ts';
import { system } from '../../../common/platform/system.ts';
import { streamBitmapMaxBytes } from '../../../common/stream-bitmap.ts';
import { MachineWatch, type Watcher } from '../../../host/core/machine-watch.ts';
import { rejectIfDiverged } from '../../../host/core/rejection.ts';
import { whenRestoreFinished } from '../../../host/core/restore-finisher.ts';
import { rejectIfUpgrading } from '../../../host/core/upgrading.ts';
import { rejectIfRestored } from '../../../host/journal/journal-queries.ts';
import { getJournalState, type JournalEntry } from '../../../host/journal/journal-reader.ts';
import { JournalWatch } from '../../../host/journal/journal-watch.ts';
import { countUsed, currentHistory } from '../../../machines/journal/histories.ts';
import { authorizeWatch } from '../../../machines/runtime/access/authorize.ts';
import { decodeFilter, encodeChange } from '../../../machines/runtime/query.ts';
import type { WatchChange, WatchFilter, WatchName } from '../../../machines/runtime/registry.ts';
import type { Refused } from '../../../transport/generated/gossipraft/Refused.ts';
import type { WatchReply } from '../../../transport/generated/gossipraft/WatchReply.ts';
import type { WatchRequest__Output as WatchRequest } from '../../../transport/generated/gossipraft/WatchRequest.ts';
import { writeEntryTraces } from '../../../transport/wire/entry-traces.ts';
import type { AccessRule } from '../../access/access-control.ts';
import { RpcCaller } from '../../access/rpc-caller.ts';
import type { ServerContext } from '../../core/server-context.ts';
import { CallBuffers } from '../call-buffers.ts';
import { denyStream, endStreamWith } from '../end-stream.ts';
import { createRefusal, hostRejectionToRefusal, notLeaderRefusal } from '../rejections.ts';
import { reportFailure } from '../request-failure.ts';
import { type SourceWatcher, WatchPacer } from './watch-pacer.ts';

type Call = ServerWritableStream<WatchRequest, WatchReply>;

const pingIntervalMs = 1000;
/** Journal watches that lack more entries than this read their pages one at a time. */
const farBehindEntries = 1000;

const isJournalFeed = (name: WatchName): boolean => name === 'journal' || name === 'journal.select';

/** Handles Watch: streams the changes of a state machine that match a filter, after a cursor. */
export const watch = (context: ServerContext) => (call: Call) =>
  // The cursors and the journal's history must not change under an open watch.
  whenRestoreFinished(context, isFinished => {
    if (call.cancelled) return;
    if (isFinished) openWatch(context, call);
    else endStreamWith(call, { ended: notLeaderRefusal(context.host.view().leader) });
  });

function openWatch(context: ServerContext, call: Call): void {
  const end = (reason: Refused): void => {
    if (call.writableEnded) return;
    endStreamWith(call, { ended: reason });
  };
  const refusal = rejectIfUpgrading(context) ?? rejectIfDiverged(context);
  if (refusal !== undefined) {
    end(hostRejectionToRefusal(refusal));
    return;
  }
  const name = call.request.machine as WatchName;
  try {
    const filter = decodeFilter(name, call.request.filter);
    const bitmapBytes = call.request.reader?.streamBitmap?.length ?? 0;
    if (bitmapBytes > streamBitmapMaxBytes)
      throw new MalformedBytes(
        `the bitmap of streams has ${bitmapBytes} bytes; the limit is ${streamBitmapMaxBytes}`,
      );
    const caller = new RpcCaller(call).forward(call.request.token);
    const rule: AccessRule = {
      authorize: (at, principal) => authorizeWatch(at, principal, name, filter),
      servesData: true,
    };
    context.access.admit(caller, rule, denial => {
      if (denial !== undefined) denyStream(call, denial);
      else if (!call.cancelled) streamChanges(context, call, { name, filter, end, caller, rule });
    });
  } catch (error) {
    if (!(error instanceof MalformedBytes)) throw error;
    end(createRefusal('REFUSAL_INVALID', error.message));
  }
}

function streamChanges<Name extends WatchName>(
  context: ServerContext,
  call: Call,
  watch: {
    readonly name: Name;
    readonly filter: WatchFilter<Name>;
    readonly caller: RpcCaller;
    readonly rule: AccessRule;
    end(reason: Refused): void;
  },
): void {
  const { requests, host, access } = context;
  const { name, filter, end, caller, rule } = watch;
  const { state } = context.applyLoop;
  const { history = currentHistory(getJournalState(state)) } = filter as { history?: string };
  const endIfRestored = (): boolean => {
    const rejection = isJournalFeed(name) && rejectIfRestored(state, history, call.request.after);
    if (rejection) end(hostRejectionToRefusal(rejection));
    return Boolean(rejection);
  };
  if (endIfRestored()) return;
  const endIfDiverged = (): void => {
    const rejection = rejectIfDiverged(context);
    if (rejection !== undefined) end(hostRejectionToRefusal(rejection));
  };
  const onFailure = (error: unknown): void => end(reportFailure(context, error));
  const isFarBehind = (cursor: number): boolean => {
    const journal = getJournalState(state);
    return countUsed(journal, cursor + 1, journal.lastSeq) > farBehindEntries;
  };
  const pacer = new WatchPacer<WatchChange<Name> | Uint8Array>({
    stream: call,
    buffers: new CallBuffers(call, 'Watch'),
    after: call.request.after,
    createSource: (watcher, after, asOf = call.request.reader?.asOf) => {
      const reader = { ...call.request.reader, asOf };
      return createWatch(context, watcher, { name, filter, after, reader, onFailure });
    },
    isFarBehind: isJournalFeed(name) ? isFarBehind : undefined,
    listTraces: isJournalFeed(name) ? writeEntryTraces : undefined,
    encode: changes => {
      // The token may have expired since the last periodic check.
      const denial = access.isEnabled ? access.check(caller, rule) : undefined;
      if (denial !== undefined) return void denyStream(call, denial);
      return changes.map(change =>
        change instanceof Uint8Array ? change : encodeChange(name, change),
      );
    },
    end: refusal => end(hostRejectionToRefusal(refusal)),
    onFailure,
  });
  const unsubscribe = requests.onAdvance(() => {
    // A restore from text ends while the cluster is running.
    if (endIfRestored()) stop();
    else pacer.advance();
  });
  const stopAwaiting = requests.awaitCommits();
  // A server without a leader sends no pings, so that its clients time out and fail over.
  const pingTimer = system.setInterval(() => {
    if (host.view().leader !== undefined) pacer.ping();
  }, pingIntervalMs);
  const stopMonitoring = access.monitor(caller, rule, denial => denyStream(call, denial));
  const stopRepairListener = context.repair.onDiverged(endIfDiverged);
  const stop = (): void => {
    pacer.stop();
    stopRepairListener();
    stopMonitoring();
    system.clearTimeout(pingTimer);
    stopAwaiting();
    unsubscribe();
  };
  call.on('cancelled', stop);
  call.on('error', stop);
  call.on('close', stop);
  endIfDiverged();
  // The initial empty message gives the client its starting cursor.
  pacer.ping();
  pacer.advance();
}

function createWatch<Name extends WatchName>(
  { applyLoop: { state }, queries, log, archive, timers }: ServerContext,
  watcher: SourceWatcher<WatchChange<Name> | Uint8Array>,
  watch: {
    readonly name: Name;
    readonly filter: WatchFilter<Name>;
    readonly after: number | undefined;
    readonly reader: TailReader;
    readonly onFailure: (error: unknown) => void;
  },
): Pick<MachineWatch<Name, unknown>, 'ping' | 'advance'> {
  const { name } = watch;
  const { continueLater } = watcher;
  const encode = (change: WatchChange<Name>): Uint8Array => encodeChange(name, change);
  return isJournalFeed(name)
    ? new JournalWatch(
        watcher as Watcher<JournalEntry>,
        { state, log, archive, timers },
        { ...watch, filter: watch.filter as JournalFilter },
      )
    : new MachineWatch(
        watcher,
        { state, view: () => queries.view(), encode, continueLater },
        watch,
      );
}
