/** The response header by which the SDK finds the gateway in the leader's process. */
export const gatewayRoleHeader = 'X-Raft-Gateway';

export type GatewayRole = {
  /** False for a follower's gateway, and for a standalone one. */
  readonly isLeader: boolean;
  readonly clusterId: string;
};

export const formatGatewayRole = ({ isLeader, clusterId }: GatewayRole): string =>
  `${isLeader ? 'leader' : 'forwarding'}; cluster=${clusterId}`;

/** Returns undefined for a response without the header, such as that of a proxy. */
export const readGatewayRole = (
  headers: Readonly<Record<string, unknown>>,
): GatewayRole | undefined => parseGatewayRole(String(headers[gatewayRoleHeader.toLowerCase()]));

export function parseGatewayRole(text: string): GatewayRole | undefined {
  const [, role, clusterId] = /^(leader|forwarding); cluster=([\w-]*)/.exec(text) ?? [];
  return clusterId === undefined ? undefined : { isLeader: role === 'leader', clusterId };
}
