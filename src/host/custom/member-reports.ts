import { MalformedBytes } from '../../common/codec/byte-reader.ts';
import { decode, encode, type ValueOf } from '../../common/codec/codec.ts';
import { count, fields, flag, list, text } from '../../common/codec/codecs.ts';
import type { View } from '../../consensus/index.ts';
import { customLimits } from '../../machines/custom/limits.ts';

const reportCodec = fields({
  name: text({ min: 1, max: customLimits.nameLength }),
  version: count(),
  /** The log index and state hash of the latest checkpoint. */
  index: count(),
  hash: count(),
  /** The version to which the server has tried to migrate its state; 0 if none. */
  triedVersion: count(),
  hasTrialFailed: flag,
});
const reportsCodec = list(reportCodec, { max: customLimits.machines });

/** The status of an active machine on one server, which that server gossips. */
export type MachineReport = ValueOf<typeof reportCodec>;

export const encodeReports = (reports: readonly MachineReport[]): string =>
  encode(reportsCodec, reports).toString('latin1');

function decodeReports(note: string | undefined): readonly MachineReport[] {
  try {
    return note === undefined ? [] : decode(reportsCodec, Buffer.from(note, 'latin1'));
  } catch (error) {
    if (error instanceof MalformedBytes) return [];
    throw error;
  }
}

/** What one member has gossiped about its custom state machines. */
export type MemberMachines = {
  readonly id: string;
  /** The loaded versions, such as `bank@2`. Undefined if the member has not been heard from. */
  readonly labels: readonly string[] | undefined;
  readonly reports: readonly MachineReport[];
};

/** Lists the other members. Servers that were added but have not joined hold no state yet. */
export function listPeers(view: View): MemberMachines[] {
  const facts = view.memberFacts();
  return (view.config?.members ?? [])
    .filter(({ id, directoryId }) => id !== view.identity.id && directoryId !== undefined)
    .map(({ id }) => {
      // A fact with the sequence number 0 is a placeholder that only carries an incarnation.
      const fact = facts.find(({ owner, sequence }) => owner === id && sequence > 0);
      const labels = fact && (fact.machines?.split(' ') ?? []);
      return { id, labels, reports: decodeReports(fact?.machineNote) };
    });
}
