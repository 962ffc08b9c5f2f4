import { z } from 'zod';
import { type Endpoint, findAddressError, parseAddress } from '../common/addresses.ts';
import { membersMax } from '../common/types.ts';
import { formatObjectError } from './object-error.ts';

const placeholder = '{ordinal}';
const nameError = 'expected the name of a StatefulSet, of at most 59 characters';
const addressError = `expected an address like "raft-${placeholder}.raft.default.svc.cluster.local:7051"`;

const isAddressTemplate = (text: string): boolean =>
  text.includes(placeholder) && findAddressError(text.replaceAll(placeholder, '1')) === undefined;

export const statefulSetSchema = z.strictObject(
  {
    /** Name of the StatefulSet, in the pod's own namespace. The servers have the names of its pods. */
    name: z.string({ error: nameError }).regex(/^[a-z0-9][a-z0-9.-]{0,58}$/, { error: nameError }),
    /** The gRPC address of a pod, with `{ordinal}` in place of its number. */
    address: z.string({ error: addressError }).refine(isAddressTemplate, { error: addressError }),
    /**
     * Directory with the service account's `token`, `ca.crt` and `namespace`. Defaults to the one
     * that Kubernetes mounts.
     */
    serviceAccount: z
      .string({ error: 'expected a path' })
      .min(1, { error: 'expected a path' })
      .default('/var/run/secrets/kubernetes.io/serviceaccount'),
  },
  { error: formatObjectError },
);

export type StatefulSetSettings = z.infer<typeof statefulSetSchema>;
/** The settings from which the names and addresses of the pods follow. */
export type PodNaming = Pick<StatefulSetSettings, 'name' | 'address'> & {
  /** Precedes the number in a name. Defaults to `-`; simulated servers have none. */
  readonly separator?: string;
};

const getPrefix = ({ name, separator = '-' }: PodNaming): string => name + separator;

/** Returns the address of each of the first `count` pods, by name. */
export const listPods = (naming: PodNaming, count: number): Record<string, Endpoint> =>
  Object.fromEntries(
    Array.from({ length: count }, (_, ordinal) => [
      getPrefix(naming) + ordinal,
      parseAddress(naming.address.replaceAll(placeholder, String(ordinal))),
    ]),
  );

/** Returns the number of a pod, or undefined if the name is not that of a possible member. */
export function findOrdinal(naming: PodNaming, podName: string): number | undefined {
  const prefix = getPrefix(naming);
  const ordinal = Number(podName.slice(prefix.length));
  const isOrdinal = Number.isInteger(ordinal) && ordinal >= 0 && ordinal < membersMax;
  return isOrdinal && podName === prefix + ordinal ? ordinal : undefined;
}

/** Returns the address of a server that the configuration lists, or that may be one of its pods. */
export function findServer(
  { nodes, statefulSet }: { nodes: Record<string, Endpoint>; statefulSet?: PodNaming | undefined },
  name: string,
): Endpoint | undefined {
  const ordinal = statefulSet && findOrdinal(statefulSet, name);
  return statefulSet && ordinal !== undefined
    ? listPods(statefulSet, ordinal + 1)[name]
    : nodes[name];
}
