import { membersMax } from '../../common/types.ts';
import type {
  Config,
  ConfigId,
  DigestEntry,
  Envelope,
  GossipEntry,
  Position,
} from '../../consensus/state/types.ts';
import type {
  Config as WireConfig,
  Config__Output as WireConfigRead,
} from '../generated/gossipraft/Config.ts';
import type { ConfigId__Output as WireConfigId } from '../generated/gossipraft/ConfigId.ts';
import type { DigestEntry__Output as WireDigestEntry } from '../generated/gossipraft/DigestEntry.ts';
import type {
  Envelope as WireEnvelope,
  Envelope__Output as WireEnvelopeRead,
} from '../generated/gossipraft/Envelope.ts';
import type {
  GossipEntry as WireGossipEntry,
  GossipEntry__Output as WireGossipEntryRead,
} from '../generated/gossipraft/GossipEntry.ts';
import type { Position__Output as WirePosition } from '../generated/gossipraft/Position.ts';
import { readFact, writeFact } from './fact.ts';
import {
  asWireMessage,
  MalformedMessage,
  optionalName,
  requireCount,
  requireDuration,
  requireName,
  requirePresent,
} from './validate.ts';

/*
 * Converts envelopes and gossip to and from their protobuf form, validating every received field.
 */

/** Returns `{ [key]: value }`, or `{}` for undefined, which the generated types do not allow. */
const optionalField = <Key extends string, T>(key: Key, value: T | undefined): { [K in Key]?: T } =>
  (value === undefined ? {} : { [key]: value }) as { [K in Key]?: T };

export function readPosition(wire: WirePosition | null | undefined, field: string): Position {
  const { term, index } = requirePresent(wire, field);
  return {
    term: requireCount(term, `${field}.term`),
    index: requireCount(index, `${field}.index`),
  };
}

function readConfigId(wire: WireConfigId | null, field: string): ConfigId {
  const { term, version } = requirePresent(wire, field);
  return {
    term: requireCount(term, `${field}.term`),
    version: requireCount(version, `${field}.version`),
  };
}

export const writeGossipEntry = ({ fact, ageMs }: GossipEntry): WireGossipEntry => ({
  fact: writeFact(fact),
  ageMs,
});

export const readGossipEntry = ({ fact, ageMs }: WireGossipEntryRead): GossipEntry => ({
  fact: readFact(fact),
  ageMs: requireDuration(ageMs, 'ageMs'),
});

export const writeConfig = ({ clusterId, id, members }: Config): WireConfig => ({
  ...optionalField('clusterId', clusterId),
  id,
  members: members.map(({ directoryId, ...member }) => ({
    ...member,
    ...optionalField('directoryId', directoryId),
  })),
});

export function readConfig({ clusterId, id, members }: WireConfigRead): Config {
  if (members.length > membersMax) {
    throw new MalformedMessage(
      `config.members: expected at most ${membersMax}, got ${members.length}`,
    );
  }
  return {
    clusterId: optionalName(clusterId, 'config.clusterId'),
    id: readConfigId(id, 'config.id'),
    members: members.map(member => ({
      id: requireName(member.id, 'member.id'),
      address: requireName(member.address, 'member.address'),
      directoryId: optionalName(member.directoryId, 'member.directoryId'),
      isVoter: member.isVoter,
      isLeaving: member.isLeaving,
      hasMoved: member.hasMoved,
      ...(member.staysNonVoter && { staysNonVoter: true }),
    })),
  };
}

const readDigestEntry = (wire: WireDigestEntry): DigestEntry => ({
  owner: requireName(wire.owner, 'digest.owner'),
  incarnation: requireCount(wire.incarnation, 'digest.incarnation'),
  sequence: requireCount(wire.sequence, 'digest.sequence'),
});

/** Encodes the parts of an envelope that follow its header. */
export const writeAttachments = (
  { digest, config }: Envelope,
  facts: readonly GossipEntry[],
): WireEnvelope =>
  asWireMessage<WireEnvelope>({
    facts: facts.map(writeGossipEntry),
    digest: digest && [...digest],
    hasDigest: digest && true,
    config: config && writeConfig(config),
  });

export const writeEnvelope = (envelope: Envelope): WireEnvelope =>
  asWireMessage<WireEnvelope>({
    clusterId: envelope.clusterId,
    clusterName: envelope.clusterName,
    from: envelope.from,
    fromDirectoryId: envelope.fromDirectoryId,
    to: envelope.to,
    term: envelope.term,
    ...writeAttachments(envelope, envelope.facts),
  });

export const readAttachments = (
  wire: WireEnvelopeRead,
): Pick<Envelope, 'facts' | 'digest' | 'config'> => ({
  facts: wire.facts.map(readGossipEntry),
  digest: wire.hasDigest ? wire.digest.map(readDigestEntry) : undefined,
  config: wire.config === null ? undefined : readConfig(wire.config),
});

export const readEnvelope = (wire: WireEnvelopeRead): Envelope => ({
  clusterId: optionalName(wire.clusterId, 'clusterId'),
  clusterName: requireName(wire.clusterName, 'clusterName'),
  from: requireName(wire.from, 'from'),
  fromDirectoryId: requireName(wire.fromDirectoryId, 'fromDirectoryId'),
  to: requireName(wire.to, 'to'),
  term: requireCount(wire.term, 'term'),
  ...readAttachments(wire),
});
