import { differOnlyInProgress } from '../../consensus/index.ts';
import type { Envelope, Fact } from '../../consensus/state/types.ts';
import type {
  Envelope as WireEnvelope,
  Envelope__Output as WireEnvelopeRead,
} from '../generated/gossipraft/Envelope.ts';
import { readProgress, writeProgress } from './fact.ts';
import { readAttachments, readEnvelope, writeAttachments, writeEnvelope } from './gossip.ts';
import { MalformedMessage, requireDuration } from './validate.ts';

/*
 * The envelopes of one direction of a stream, which delivers all of them in order. If only the
 * sender's progress has changed since the previous one, an envelope carries that in place of the
 * header and the sender's fact. The reader rebuilds both, so the core sees only whole facts.
 */

/** The fields that say who sends a message, and for whom it is. */
export type Addressing = Pick<WireEnvelopeRead, 'clusterName' | 'from' | 'to'> & {
  readonly clusterId?: string | undefined;
};

const getOwnFact = ({ facts: [entry], from }: Envelope): Fact | undefined =>
  entry?.fact.owner === from ? entry.fact : undefined;

const hasSameHeader = (a: Envelope, b: Envelope): boolean =>
  a.term === b.term &&
  a.from === b.from &&
  a.fromDirectoryId === b.fromDirectoryId &&
  a.to === b.to &&
  a.clusterId === b.clusterId &&
  a.clusterName === b.clusterName;

export class EnvelopeWriter {
  #previous: Envelope | undefined;

  /** Encodes the next envelope. The caller must not drop the result. */
  write(envelope: Envelope): WireEnvelope {
    const previous = this.#previous;
    this.#previous = envelope;
    if (previous === undefined || !hasSameHeader(previous, envelope))
      return writeEnvelope(envelope);
    const [before, after] = [getOwnFact(previous), getOwnFact(envelope)];
    if (before === undefined || after === undefined || !differOnlyInProgress(before, after))
      return writeEnvelope(envelope);
    const wire = writeAttachments(envelope, envelope.facts.slice(1));
    wire.progress = writeProgress(after, before);
    const ageMs = envelope.facts[0]?.ageMs ?? 0;
    if (ageMs > 0) wire.progressAgeMs = ageMs;
    return wire;
  }
}

export class EnvelopeReader {
  #addressing: Addressing | undefined;
  #previous: Envelope | undefined;

  /**
   * Decodes the next envelope, after `check` has accepted its addressing. Throws a MalformedMessage
   * if it is invalid.
   */
  read(wire: WireEnvelopeRead, check: (addressing: Addressing) => void): Envelope {
    const previous = this.#previous;
    if (wire.progress === undefined) {
      const { clusterId, clusterName, from, to } = wire;
      this.#addressing = { clusterId, clusterName, from, to };
      this.#previous = undefined;
      check(wire);
      this.#previous = readEnvelope(wire);
      return this.#previous;
    }
    // Envelopes that were sent before the sender learned of a rejection fail for the same reason.
    if (this.#addressing !== undefined) check(this.#addressing);
    const before = previous && getOwnFact(previous);
    if (previous === undefined || before === undefined)
      throw new MalformedMessage('an envelope has only progress, but no fact precedes it');
    const { facts, digest, config } = readAttachments(wire);
    const fact = readProgress(wire.progress, before);
    const ageMs = requireDuration(wire.progressAgeMs, 'progressAgeMs');
    const { clusterId, clusterName, from, fromDirectoryId, to, term } = previous;
    this.#previous = {
      clusterId,
      clusterName,
      from,
      fromDirectoryId,
      to,
      term,
      facts: [{ fact, ageMs }, ...facts],
      digest,
      config,
    };
    return this.#previous;
  }
}
