import { linkTo } from '../../state/location.ts';
import { Name } from '../../ui/values.tsx';

export const QueueLink = ({ queue }: { readonly queue: string }) => (
  <Name text={queue} href={linkTo('/queues', { queue })} />
);

export const JobLink = ({ id }: { readonly id: string }) => (
  <Name text={id} href={linkTo('/queues', { job: id })} />
);
