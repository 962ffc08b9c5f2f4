import type { Cluster, Member } from '../../model/cluster-types.ts';
import { formatBytes, formatCount, none } from '../../model/format.ts';
import { getLag } from '../../model/topology.ts';
import { Action } from '../../ui/action.tsx';
import { type Column, Table } from '../../ui/table.tsx';
import { Name } from '../../ui/text.tsx';
import { Badge, Count } from '../../ui/values.tsx';
import { describeRole } from './replication-tree.tsx';

export function ServerTable({ cluster }: { readonly cluster: Cluster }) {
  const showRole = (member: Member) => {
    const { tone, label } = describeRole(member, cluster);
    return <Badge tone={tone}>{label}</Badge>;
  };
  const columns: Column<Member>[] = [
    { title: 'Server', cell: ({ id }) => <strong>{id}</strong> },
    { title: 'Role', cell: showRole },
    { title: 'Address', cell: ({ address }) => <Name text={address} /> },
    { title: 'Zone', cell: ({ zone }) => zone ?? none },
    { title: 'Version', cell: ({ version }) => version ?? none },
    {
      title: 'Sync source',
      cell: member => (member.reachable && member.sync_source) || none,
    },
    {
      title: 'On disk',
      kind: 'number',
      cell: ({ durable }) => formatCount(durable?.index),
    },
    {
      title: 'Applied',
      kind: 'number',
      cell: member => formatCount(member.applied_index),
    },
    { title: 'Lag', kind: 'number', cell: member => <Count value={getLag(member, cluster)} /> },
    {
      title: 'Memory',
      kind: 'number',
      cell: member => formatBytes(member.memory_used_bytes),
    },
    {
      title: 'Actions',
      kind: 'actions',
      cell: member => member.id !== cluster.leader && <TransferAction member={member} />,
    },
  ];
  return <Table label="Servers" columns={columns} rows={cluster.members} getKey={({ id }) => id} />;
}

const TransferAction = ({ member: { id, standing, following } }: { readonly member: Member }) => (
  <Action
    label="Make leader"
    subject={id}
    needs={['cluster:admin']}
    obstacle={
      standing === 'voter' && following ? undefined : 'It is not a voter that follows the leader'
    }
    dialog={{
      title: `Transfer leadership to ${id}?`,
      body: 'Writes wait briefly during the transfer.',
    }}
    run={({ write }) => write('POST /v1/leader/transfer', { body: { to: id } })}
    done={`${id} is the leader.`}
  />
);
