// Works out what is being copied, how fast and for how much longer, from one status after the other.
import {card, empty, h, withCode} from './dom.js';
import {count, duration, percent, size} from './words.js';

const WINDOW_S = 30;

/** Returns the work in a status. A job without a unit counts in percent. */
function jobsIn(status) {
  const {hosts, own_copy: copy, database} = status;
  const isAlone = !hosts.some(host => host.name !== status.node.name && host.state === 'up');
  const waits = isAlone && 'Waits for another host';
  return [
    {title: 'First copy to this host', left: 100 - copy.first_copy_percent, total: 100, waits},
    {title: 'To the other hosts', left: status.only_here, unit: 'item', waits},
    {title: 'Pinned files', left: copy.pinned_not_here, total: copy.pinned_files, unit: 'file', waits: copy.obstacle},
    {title: 'Refilling this host', left: database.incomplete, total: database.partitions, unit: 'partition', waits},
    {title: 'Refilling large files', left: 0, isOpen: database.lacks_blocks, waits},
    ...status.tasks.map(task => ({
      title: 'Moving data to its new hosts', left: 100 - 100 * task.done, total: 100, isOpen: true,
      waits: task.obstacle ? `${task.obstacle.host}: ${task.obstacle.error}` :
        (task.done >= 1 || task.down.length > 0) && `Waits for ${task.waits_for.join(', ')}`,
    })),
    ...hosts.flatMap(host => [
      {title: `To ${host.name}`, left: host.hints, unit: 'item',
        waits: host.state !== 'up' ? `Waits until ${host.name} is back` : host.full && 'Waits for room on its disk'},
      {title: `From ${host.name}`, left: host.keeps_for_this, unit: 'item'},
    ]),
  ].filter(job => job.left > 0 || job.isOpen);
}

const withSample = (samples, now, value) => [...samples.filter(one => now - one.now <= WINDOW_S), {now, value}];

/** Returns the growth a second; zero if there is none. */
function rateOf(samples) {
  const first = samples[0];
  const last = samples[samples.length - 1];
  return last.now > first.now ? Math.max(0, (last.value - first.value) / (last.now - first.now)) : 0;
}

function pace({samples, left, unit}) {
  const rate = rateOf(samples);
  if (left === 0) return 'Under way';
  if (rate === 0) return 'The time left is not known yet';
  const [amount, period] = rate < 1 ? [rate * 60, 'minute'] : [rate, 'second'];
  const rounded = Number(amount.toPrecision(2));
  return `${unit ? count(rounded, unit) : `${rounded} %`} a ${period} · about ${duration(left / rate)} left`;
}

function drawJob(job) {
  const done = job.total > 0 && 1 - job.left / job.total;
  return h('div.gauge',
    h('div.spread', h('strong', job.title),
      h('span', job.unit ? `${count(job.left, job.unit)} to go` : done !== false && percent(done))),
    h('progress', {value: done, 'aria-label': job.title}),
    h('p.muted', job.waits ? withCode(job.waits) : pace(job)));
}

export class Copying {
  constructor() {
    this.jobs = [];
    this.sent = [];
    this.received = [];
  }

  /** `now` is in seconds. */
  take(status, now) {
    const line = this.line = status.line;
    this.sent = withSample(this.sent, now, line.bytes_sent).slice(-4);
    this.received = withSample(this.received, now, line.bytes_received).slice(-4);
    this.jobs = jobsIn(status).map(job => {
      const before = this.jobs.find(one => one.title === job.title) || {total: 0, samples: []};
      const waits = line.paused ? 'Paused' : job.waits;
      const samples = withSample(before.waits || job.left > before.total ? [] : before.samples, now, -job.left);
      return {...job, waits, samples, total: job.total || Math.max(before.total, job.left)};
    });
  }

  draw() {
    const {line, jobs} = this;
    const speed = (samples, limit) => `${size(rateOf(samples))}/s${limit ? ` of ${size(limit)}/s` : ''}`;
    return card('Copying',
      line && `↑ ${speed(this.sent, line.send_limit)} · ↓ ${speed(this.received, line.receive_limit)}`,
      line && line.paused && h('p.banner.warn', withCode('Copying is paused. To go on, run `kinfs resume`.')),
      jobs.length > 0 ? jobs.map(drawJob) : empty('Nothing to copy', 'This host knows of no changes on their way.'));
  }
}
