import { EventEmitter } from 'node:events';
import { Metadata } from '@grpc/grpc-js';
import type { Message } from '../../../src/consensus/state/types.ts';
import { InboundStreams } from '../../../src/transport/peer/inbound-streams.ts';
import { writeEnvelope } from '../../../src/transport/wire/gossip.ts';
import { clusterId, directoryIdFor, fact, makeMessage, nodeId } from '../../consensus/fixtures.ts';
import type { Scenario } from '../../consensus/scenario.ts';

/*
 * Scenarios for the ownership of inbound streams. Used by the unit tests and the mutation runner.
 */

/** Creates the inbound streams of n0 in a cluster of n0, n1 and n2. */
export function createInboundStreams() {
  const received: Message[] = [];
  const inbound = new InboundStreams(
    {
      cluster: () => ({ clusterId, clusterName: 'test' }),
      self: nodeId('n0'),
      isMember: ({ id, directoryId }) =>
        ['n0', 'n1', 'n2'].includes(id) && directoryId === directoryIdFor(id),
    },
    {
      received: message => received.push(message),
      connected: () => undefined,
      disconnected: () => undefined,
      connectionRefused: () => undefined,
      foreign: () => undefined,
      refused: () => undefined,
    },
    { fetchSnapshot: () => undefined },
  );
  return { inbound, handlers: inbound.handlers(), received };
}

/** A fake inbound stream that records whether it ended and with which error. */
class FakeCall extends EventEmitter {
  isEnded = false;
  problem: string | undefined;
  readonly writableLength = 0;
  readonly metadata = new Metadata();

  constructor() {
    super();
    this.on('error', ({ details }: { details: string }) => {
      this.problem = details;
    });
  }

  sendMetadata(): void {}
  getPeer = (): string => 'somewhere';
  end(): void {
    this.isEnded = true;
  }
}

export const makeWireEnvelope = (owner: string, directory = owner) => {
  const senderFact = fact(owner, { directoryId: directoryIdFor(directory) });
  // The decoder represents an absent configuration as null.
  const envelope = makeMessage({ type: 'requestVote' }, [senderFact]).envelope;
  return { ...writeEnvelope(envelope), config: null };
};

/** Returns a helper that opens a heartbeat stream to n0 and sends a first message as `owner`. */
function setUpStreams() {
  const { handlers, received } = createInboundStreams();
  const open = (owner: string, directory = owner): FakeCall => {
    const call = new FakeCall();
    handlers.Heartbeat(call as never);
    call.emit('data', { envelope: makeWireEnvelope(owner, directory), probeMs: 1 });
    return call;
  };
  return { open, received };
}

export const streamOwnerScenarios: readonly Scenario[] = [
  {
    title: 'a server with a member’s ID but another data directory cannot take over its stream',
    holds: () => {
      const { open, received } = setUpStreams();
      const firstStream = open('n1');
      const impostor = open('n1', 'elsewhere');
      const isRefused = /n1 is already connected with another data directory/.test(
        impostor.problem ?? '',
      );
      // The impostor's heartbeat must be dropped. Otherwise the real member would get a reply that
      // echoes a timestamp from the impostor's clock.
      return isRefused && !firstStream.isEnded && received.length === 1;
    },
  },
  {
    title: 'a new stream from the same server replaces the old one',
    holds: () => {
      const { open } = setUpStreams();
      const firstStream = open('n1');
      return open('n1').problem === undefined && firstStream.isEnded;
    },
  },
  {
    title: 'a stream is rejected if its sender ID changes',
    holds: () => {
      const { open, received } = setUpStreams();
      const stream = open('stranger1');
      stream.emit('data', { envelope: makeWireEnvelope('stranger2'), probeMs: 1 });
      const isRefused = /belongs to stranger1, not to stranger2/.test(stream.problem ?? '');
      return isRefused && received.length === 1;
    },
  },
  {
    title:
      'another server can open a stream with a disconnected member’s ID, and the member can still reconnect',
    holds: () => {
      const { open } = setUpStreams();
      open('n1').emit('end');
      return open('n1', 'elsewhere').problem === undefined && open('n1').problem === undefined;
    },
  },
  {
    title: 'a vote reply is sent on the pending RequestVote call, not on cancelled calls',
    holds: () => {
      const { inbound, handlers } = createInboundStreams();
      const answeredCalls: string[] = [];
      const requestVote = (name: string): EventEmitter => {
        const call = Object.assign(new EventEmitter(), {
          getPeer: () => 'somewhere',
          request: { envelope: makeWireEnvelope('n1') },
        });
        handlers.RequestVote(call as never, error => {
          if (error === null) answeredCalls.push(name);
        });
        return call;
      };
      for (const name of ['first', 'second']) requestVote(name).emit('cancelled');
      requestVote('third');
      const { envelope } = makeMessage({ type: 'requestVote' }, [fact('n1')]);
      const reply = { ...envelope, to: nodeId('n1') };
      inbound.reply({ envelope: reply, body: { type: 'requestVoteReply' } });
      return answeredCalls.join() === 'third';
    },
  },
];
