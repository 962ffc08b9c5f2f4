import { linkTo, navigate } from '../../state/location.ts';
import { Lookup } from '../../ui/forms.tsx';
import { Name } from '../../ui/text.tsx';

export const QueueLink = ({ queue }: { readonly queue: string }) => (
  <Name text={queue} href={linkTo('/queues', { queue })} />
);

export const JobLookup = () => (
  <Lookup
    label="Job ID"
    button="Open"
    onSubmit={id => id?.trim() && navigate('/queues', { job: id.trim() })}
  />
);

export const JobLink = ({ id }: { readonly id: string }) => (
  <Name text={id} href={linkTo('/queues', { job: id })} />
);
