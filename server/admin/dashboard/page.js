// Shows the state below, which refresh() renews every five seconds. Whatever changes the state calls show(), which
// describes the whole page, and put() changes only what differs. Texts go in as text, never as markup.
'use strict';

const KINDS = ['read', 'range', 'write', 'batch', 'counter_write', 'cas_read', 'cas_write'];
const PERIOD_MS = 5000, WAIT_MS = 15000, ROWS_SHOWN = 10;
// What an answer costs the node grows with its size: with very many tables or nodes the page asks less often.
const BYTES_A_SECOND = 20000;
// A refresh takes three seconds if another node hangs. One that takes much longer is late.
const LATE_MS = 5000;
const $ = id => document.getElementById(id);

// --- The state

let last = null; // the last answers, and what was worked out of them
let failure = null; // why the last refresh got no answers
let settled_at = 0; // when the refresh began that set those two
const timeline = { rows: null, missing: [], error: null, next_at: 0 }; // rows is null until the first answer
const choices = {}; // what the buttons have set
let pointed = null; // where the pointer is in a chart: { title, at_s }
// The credentials live only in this variable. The browser stores none that it could add to a request from another site.
let operator = null; // { name, authorization }
let isPosting = false, posted_at = 0; // when the last command was answered
let outcome = null; // of the last command: { text, style, until }, or while it goes on { follow }, which returns that

// --- Elements

const HANDLERS = ['onclick', 'onpointermove', 'onpointerleave'];
const nodesOf = children => children.filter(c => c !== '').map(c => c instanceof Node ? c : new Text(c));

// The content security policy allows no attribute `style`, but it allows the property.
function setAttribute(e, name, value) {
  if (name === 'style') e.style.cssText = value ?? '';
  else if (HANDLERS.includes(name)) e[name] = value;
  else if (value === null) e.removeAttribute(name);
  else e.setAttribute(name, value);
}

function fill(e, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) setAttribute(e, name, value);
  e.append(...nodesOf(children));
  return e;
}

const make = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
const draw = (tag, attributes, ...children) => fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// Makes the children of an element like the wanted ones. It keeps each node that has the tag and the data-key of a
// wanted one, so that the focus, a selection and the scroll position last.
function patch(parent, wanted) {
  const keyOf = node => `${node.nodeName} ${node.dataset?.key}`, old = Map.groupBy(parent.childNodes, keyOf);
  const nodes = wanted.map(node => updated(old.get(keyOf(node))?.shift(), node));
  for (const node of [...old.values()].flat()) node.remove();
  nodes.forEach((node, i) => node === parent.childNodes[i] || parent.insertBefore(node, parent.childNodes[i] ?? null));
}

function updated(old, wanted) {
  if (old instanceof Text) {
    if (old.data !== wanted.data) old.data = wanted.data;
  } else if (old) {
    for (const name of new Set([...old.getAttributeNames(), ...wanted.getAttributeNames()]))
      if (old.getAttribute(name) !== wanted.getAttribute(name)) setAttribute(old, name, wanted.getAttribute(name));
    for (const name of HANDLERS) old[name] = wanted[name];
    patch(old, [...wanted.childNodes]);
  }
  return old ?? wanted;
}

const put = (id, ...children) => patch($(id), nodesOf(children));

// A button's key says what it does, so the one that has the focus never turns into another.
const button = (key, label, onclick, attributes = {}) => make('button', { 'data-key': JSON.stringify(key), onclick, ...attributes }, label);

// --- Texts, tables and buttons

// A no-break space keeps each number on one line with its unit.
function duration(s) {
  if (s < 120) return `${Math.round(s)}\u00a0s`;
  if (s < 7200) return `${Math.round(s / 60)}\u00a0min`;
  if (s < 172800) return `${Math.round(s / 3600)}\u00a0h`;
  return `${Math.round(s / 86400)}\u00a0days`;
}

function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  let i = 0;
  for (; bytes >= 1024 && i < units.length - 1; i++) bytes /= 1024;
  return `${bytes < 10 && i ? bytes.toFixed(1) : Math.round(bytes)}\u00a0${units[i]}`;
}

function latency(us) {
  return us < 1000 ? `${Math.round(us)}\u00a0µs` : us < 1e6 ? `${(us / 1000).toFixed(us < 10000 ? 1 : 0)}\u00a0ms` : `${(us / 1e6).toFixed(1)}\u00a0s`;
}

function rate(n) {
  if (n >= 1e6) return `${(n / 1e6).toFixed(2)}\u00a0M/s`;
  return n >= 1000 ? `${(n / 1000).toFixed(1)}\u00a0k/s` : `${n < 10 && n ? n.toFixed(1) : Math.round(n)}/s`;
}

function count(n, what) {
  return `${n.toLocaleString('en')} ${what}${n === 1 ? '' : 's'}`;
}

const sum = numbers => numbers.reduce((a, b) => a + b, 0);
const percent = n => `${Math.round(n)}\u00a0%`;
const whole = n => n.toLocaleString('en');
const timeOfDay = ms => new Date(ms).toLocaleTimeString('en-GB'); // 24 hours, in the browser's time zone
const shown = (value, text) => Number.isFinite(value) ? text(value) : '–';

// A column: [heading, what a row has in it, its class or a function of the row that gives one].
function table(columns, rows, attributesOf = row => ({ 'data-key': row.key ?? null })) {
  const classOf = (style = '', row) => typeof style === 'string' ? style : `number ${row ? style(row) : ''}`;
  return make('table', { class: 'list' }, make('tr', { class: 'head' }, ...columns.map(([name, , style]) => make('th', { class: classOf(style) }, name))),
    ...rows.map(row => make('tr', attributesOf(row), ...columns.map(([name, of, style], i) =>
      make('td', { class: classOf(style, row), ...(i ? { 'data-label': name } : {}) }, ...[of(row)].flat())))));
}

// A text of any length on one line. Its tooltip has all of it.
const clipped = text => make('span', { class: 'clipped', title: text }, text);
const note = (text, style = '') => make('p', { class: `empty ${style}` }, text);
const isSystemKeyspace = name => /^system(_|$)/.test(name);

// CQL does not know hidden tables, so the page shows their labels: "Paxos state", or in a text "ks (Paxos state)".
const labelOf = name => last.o.labels[name];
const tableName = (keyspace, name) => name === '*' ? 'all tables' : labelOf(`${keyspace}.${name}`) || name;
const labelled = text => text.replace(/(\w+)\.[\w-]+/g, (name, keyspace) => labelOf(name) ? `${keyspace} (${labelOf(name)})` : name);

function choice(name, value, label) {
  return button([name, value], label, () => {
    choices[name] = choices[name] === value && value === true ? false : value;
    show();
  }, { 'aria-pressed': choices[name] === value });
}

// Returns the first items, or all if they were asked for, and the button that asks for them.
function fold(name, items, most = ROWS_SHOWN) {
  return [choices[name] ? items : items.slice(0, most), items.length > most ? choice(name, true, `show all ${items.length}`) : ''];
}

const toolbar = (...tools) => tools.some(Boolean) ? make('p', { class: 'tools' }, ...tools) : '';

// The first rows, and a button for the others.
function showList(id, columns, rows, none, ...tools) {
  const [first, more] = fold(id, rows);
  put(id, ...(rows.length ? [table(columns, first), toolbar(...tools, more)] : [note(none)]));
}

// Gives each row the rates of its counters since the answer before, of which `before` are the rows.
function addRates(rows, before, seconds, ...counters) {
  const old = new Map((before || []).map(r => [r.key, r]));
  for (const r of rows) for (const c of counters) r[`${c}_rate`] = old.has(r.key) && r[c] >= old.get(r.key)[c] ? (r[c] - old.get(r.key)[c]) / seconds : null;
  return rows;
}

// --- Health and the node itself

function showNode(o) {
  put('cluster', o.cluster);
  document.title = `${o.address} · ${o.cluster}`;
  put('node', `${o.address} · ${o.dc} ${o.rack} · version ${o.version} · up ${duration(o.uptime_s)} · ${count(o.connections, 'client connection')} · ` +
    `${size(o.rss_bytes)} memory · ${size(o.level_bytes)} stored · ${size(o.disk_free_bytes)} free`);
}

const periodMs = () => Math.max(PERIOD_MS, failure ? 0 : last.bytes / BYTES_A_SECOND * 1000);

function showStatus() {
  const isLate = !last || performance.now() - last.at > periodMs() + LATE_MS;
  const status = failure ? 'error' : isLate ? 'late' : last.o.health.status;
  const text = { ok: 'healthy', warn: 'warning', error: 'error', late: 'waiting for an answer' };
  document.body.classList.toggle('stale', Boolean(failure) || isLate);
  $('status').className = `badge ${status}`;
  const since = last ? ` for ${duration((performance.now() - last.at) / 1000)}` : '';
  put('status', failure ? `no answer${since} (${failure})` : text[status]);
}

function showHealth(health) {
  $('health').hidden = health.items.length === 0;
  const having = status => health.items.filter(i => i.status === status), notes = having('ok');
  const [problems, more] = fold('health', [...having('error'), ...having('warn')], 4);
  const item = i => make('li', { class: i.status }, make(i.status === 'ok' ? 'div' : 'strong', {}, labelled(i.text)), make('span', {}, labelled(i.action || '')));
  put('items', make('ul', {}, ...problems.map(item)), toolbar(problems.length ? '' : 'No action is needed.', more, notes.length ? choice('notes', true, count(notes.length, 'note')) : ''),
    make('ul', {}, ...(choices.notes ? notes : []).map(item)));
}

// --- Links to the sections

// They are made of the sections' headings, so that the two cannot differ.
$('sections').append(...[...document.querySelectorAll('main section[id]')].map(s => make('a', { href: `#${s.id}` }, s.dataset.link || s.querySelector('h2').firstChild.textContent.trim())));

function showLinks() {
  for (const link of $('sections').children) link.hidden = document.querySelector(link.hash).hidden;
}

// The browser has looked for the section in the address before the page had its content.
function goToSection() {
  $(location.hash.slice(1))?.scrollIntoView();
  return scrollY;
}

// --- Totals

// What a member tells; of one that is down only what it holds.
function figures(m) {
  const v = m.up && m.vitals || {};
  return { ...v, load: m.load_bytes, free: m.free_bytes, cpu: v.cpu_percent / v.cores };
}

function showTotals(members) {
  const all = members.map(figures), own = figures(members.find(m => m.self) || {});
  const most = numbers => Math.max(...numbers), least = numbers => Math.min(...numbers);
  const tiles = [['Reads', 'reads', sum, rate], ['Writes', 'writes', sum, rate], ['Failures', 'failures', sum, rate], ['Worst p99', 'p99_us', most, latency],
    ['Highest CPU', 'cpu', most, percent], ['Stored', 'load', sum, size], ['Least free disk', 'free', least, size], ['Connections', 'connections', sum, whole]];
  put('totals', ...tiles.map(([title, field, combine, text]) => {
    const known = all.map(f => f[field]).filter(Number.isFinite), total = known.length ? combine(known) : null;
    return make('section', { 'data-total': field, class: field === 'failures' && total ? 'bad' : '' }, make('h2', {}, title),
      make('strong', { title: `reported by ${known.length} of ${count(members.length, 'node')}` }, shown(total, text)), make('span', {}, `this node ${shown(own[field], text)}`));
  }));
}

// --- Ring

const isLoopback = ip => /^(127\.|::1$)/.test(ip);

// The member's name, as a link where its page can be reached from where this one is.
function linkTo(m) {
  const told = m.vitals && m.vitals.admin_address, ip = /^(0\.0\.0\.0|::)$/.test(told) ? m.address : told;
  if (m.self) return m.address;
  if (!/^[\da-f.:]+$/i.test(ip || '') || (isLoopback(ip) && !isLoopback(m.address)))
    return make('span', { title: 'This node has not announced an admin_address that other machines can reach.' }, m.address);
  return make('a', { href: `${location.protocol}//${ip.includes(':') ? `[${ip}]` : ip}:${Number(m.vitals.admin_port)}/` }, m.address);
}

function stateOf(m) {
  if (m.state === 'LEFT') return 'has left';
  return (m.up ? (m.schema_agrees ? 'up' : 'up, schema differs') : `down${m.down_s === null ? '' : ' ' + duration(m.down_s)}`) + ({ JOINING: ', joining', LEAVING: ', leaving', MOVING: ', moving' }[m.state] || '');
}

function clockOf(m) {
  return m.clock_behind_s === null ? '–' : Math.abs(m.clock_behind_s) < 0.001 ? '±0' : `${m.clock_behind_s > 0 ? '−' : '+'}${latency(Math.abs(m.clock_behind_s) * 1e6)}`;
}

function memberColumns(withVersion) {
  const figure = (name, field, text, style = 'number') => [name, m => shown(figures(m)[field], text), style];
  return [['node', m => [make('span', { class: 'dot' }), linkTo(m)]], ['rack', m => clipped(m.rack)], ['state', m => [stateOf(m), ...Object.entries(m.up ? m.troubles : {})
    .map(([name, cause]) => make('span', { class: 'attention', title: cause }, `, ${name.replaceAll('_', ' ')}`))]],
    ['owns', m => shown(m.owns, n => `${n.toFixed(1)} %`), 'number'], figure('reads', 'reads', rate), figure('writes', 'writes', rate), figure('p99', 'p99_us', latency),
    figure('CPU', 'cpu', percent), figure('memory', 'rss_mib', n => size(n * 2 ** 20)), figure('load', 'load', size),
    figure('disk free', 'free', size, m => m.free_bytes < figures(m).disk_bytes / 10 ? 'bad' : ''), ['clock skew', clockOf, 'number'],
    ...(withVersion ? [['version', m => clipped(m.version || '–')]] : [])];
}

// The version has a column only while the nodes differ in it. In a long list, the nodes that need attention come first.
function datacenterTable(dc, members) {
  const versions = [...new Set(members.map(m => m.version).filter(Boolean))], racks = new Set(members.map(m => m.rack)).size;
  const urgency = m => !m.up ? 3 : stateOf(m) !== 'up' || Object.keys(m.troubles).length ? 2 : Number(m.self);
  const most = innerWidth < 900 ? 4 : ROWS_SHOWN, down = members.filter(m => !m.up).length;
  const [rows, more] = fold(`nodes of ${dc}`, members.length > most ? members.sort((a, b) => urgency(b) - urgency(a)) : members, most);
  const summary = [`${count(members.length, 'node')} in ${count(racks, 'rack')}`, down && `${down} down`,
    versions.length && (versions.length > 1 ? count(versions.length, 'version') : `version ${versions[0]}`)];
  return make('div', { class: 'dc', 'data-key': dc }, make('h3', {}, `${dc} `, make('small', {}, summary.filter(Boolean).join(' · '))),
    table(memberColumns(versions.length > 1), rows, m => ({ class: (m.up ? 'up' : 'down') + (m.self ? ' self' : ''), 'data-node': m.address, 'data-key': m.host_id })), toolbar(more));
}

function arc(from, to, radius) {
  const point = part => {
    const angle = part * 2 * Math.PI - Math.PI / 2;
    return `${(Math.cos(angle) * radius).toFixed(2)} ${(Math.sin(angle) * radius).toFixed(2)}`;
  };
  return `M ${point(from)} A ${radius} ${radius} 0 ${to - from > 0.5 ? 1 : 0} 1 ${point(Math.min(to, from + 0.9999))}`;
}

const byRack = (a, b) => a.rack.localeCompare(b.rack, 'en', { numeric: true }) || a.address.localeCompare(b.address, 'en', { numeric: true });

const DOWN_COLOUR = '#d8453f';
const rackColour = (rack, lightness) => `hsl(${(152 + rack * 53) % 360} 42% ${lightness}%)`;

const swatch = (colour, text) => make('span', {}, make('i', { style: `background: ${colour}` }), text);

// Effective ownership depends on the replication: there is a button for one keyspace of each.
function ownershipNote(ownership) {
  if (ownership.length === 0) return '';
  return make('p', { class: 'tools', id: 'ownership' }, '"owns" is the effective ownership: the percentage of the data for which a node is a replica, in keyspaces replicated like ',
    ...(ownership.length > 1 ? ownership.map(k => choice('keyspace', k.keyspace, k.keyspace)) : [`${ownership[0].keyspace}.`]));
}

// One circle for each datacenter and one arc for each node, sized by its ownership and coloured by its rack; red if it is down.
function showRing(all, ownership) {
  const chosen = ownership.find(k => k.keyspace === choices.keyspace) || ownership[0];
  choices.keyspace = chosen?.keyspace;
  const members = all.map((m, i) => ({ ...m, owns: chosen ? chosen.owns[i] : null }));
  const dcs = [...new Set(members.map(m => m.dc))].sort();
  const shapes = [], legend = [];
  dcs.forEach((dc, i) => {
    const own = members.filter(m => m.dc === dc).sort(byRack), racks = [...new Set(own.map(m => m.rack))];
    const weight = own.some(m => m.owns) ? m => m.owns || 0 : () => 1; // equal arcs in a datacenter without replicas
    const total = sum(own.map(weight));
    const position = dcs.length === 1 ? '' : i === 0 ? ' (outer)' : i === dcs.length - 1 ? ' (inner)' : '';
    legend.push(make('p', {}, make('span', {}, `${dc}${position}:`), ...racks.map((rack, k) => swatch(rackColour(k, 49), rack))));
    const radius = 98 - i * Math.min(24, 80 / dcs.length);
    let at = 0;
    own.forEach((m, k) => {
      const end = at + weight(m) / total;
      const stroke = m.up ? rackColour(racks.indexOf(m.rack), k % 2 ? 52 : 46) : DOWN_COLOUR;
      const path = draw('path', { d: arc(at + 0.003, Math.max(end - 0.003, at + 0.004), radius), fill: 'none', stroke, 'stroke-width': Math.min(18, 60 / dcs.length),
        'stroke-dasharray': m.up ? 'none' : '3 2' });
      path.append(draw('title', {}, `${m.address} (${m.dc}, ${m.rack}): ${m.up ? 'up' : 'down'}, owns ${shown(m.owns, n => `${n.toFixed(1)} %`)}`));
      shapes.push(path);
      at = end;
    });
  });
  const up = members.filter(m => m.up).length;
  shapes.push(draw('text', { 'text-anchor': 'middle', y: 2, 'font-size': 22, fill: 'currentColor', 'font-weight': 600 }, `${up}/${members.length}`),
    draw('text', { 'text-anchor': 'middle', y: 17, 'font-size': 10, fill: 'currentColor' }, 'up'));
  put('ring', ...shapes);
  put('ring-legend', ...legend, make('p', {}, swatch(`repeating-linear-gradient(90deg, ${DOWN_COLOUR} 0 3px, transparent 3px 4px)`, 'node is down')),
    make('p', {}, 'Each arc is a node, sized by its ownership.'));
  put('members', ...dcs.map(dc => datacenterTable(dc, members.filter(m => m.dc === dc).sort(byRack))), ownershipNote(ownership));
}

// --- Replication and round trips

function stoppable(name, members, isNeeded) {
  const up = members.filter(m => m.up).sort(byRack), free = up.filter(m => !isNeeded(m)), [first, more] = fold(name, free, 4);
  if (free.length === 0) return make('span', { class: 'attention' }, 'none');
  return free.length === up.length ? 'any one node' : [`one of ${first.map(m => m.address).join(', ')}`, more];
}

function showReplication(members, { groups, error }) {
  if (error) return put('replication', note(`Not known: ${error}.`, 'attention'));
  const unmet = r => Object.values(r.levels).filter(met => !met).length;
  const rows = groups.flatMap(g => g.dcs.filter(d => d.factor).map(d => ({ ...g, ...d, key: `${g.keyspaces[0]} ${d.dc}`, needed: new Set(Object.values(g.needed)) })));
  const names = r => {
    const [first, more] = fold(`keyspaces like ${r.key}`, r.keyspaces, 3);
    return [first.join(', '), more];
  };
  const levels = r => Object.entries(r.levels).map(([name, met]) => make('span', { class: met ? 'level' : 'level failed' }, met ? name : `${name} fails`));
  showList('replication', [['keyspaces', names], ['datacenter', r => r.dc], ['replicas', r => `${r.factor}${r.simple ? ' in all' : ''}`, 'number'], ['levels', levels],
    ['can be stopped', r => stoppable(`stoppable ${r.key}`, members.filter(m => m.dc === r.dc), m => r.needed.has(m.host_id))]],
  rows.sort((a, b) => a.levels.LOCAL_QUORUM - b.levels.LOCAL_QUORUM || unmet(b) - unmet(a)), 'No user keyspaces.',
  'A level fails if some token range cannot meet it. ', make('code', {}, 'nodetool canstop'), ' checks all keyspaces, also for several nodes at once.');
}

function showRoundTrips(nodes) {
  const trips = nodes.flatMap(n => Object.entries(n.round_trips).map(([dc, times]) => ({ ...times, dcs: [...new Set([n.dc, dc])].sort() })));
  const rows = merged(trips, t => t.dcs, (a, b) => ({ min_us: Math.min(a.min_us, b.min_us), max_us: Math.max(a.max_us, b.max_us) }));
  showList('trips', [['datacenters', r => r.dcs.length > 1 ? r.dcs.join(' – ') : `within ${r.dcs[0]}`], ['nearest', r => latency(r.min_us), 'number'], ['farthest', r => latency(r.max_us), 'number']],
    rows.sort((a, b) => b.dcs.length - a.dcs.length || a.key.localeCompare(b.key)), 'No other nodes are connected.');
}

// --- The last hour

const WIDTH = 360, HEIGHT = 100;

// What the samples span so far, an hour at most, so that a young node's lines can be read.
function spanOf(at, now) {
  return Math.min(3600, Math.max(300, at.length ? now - at[0] : 0));
}

function line(values, place) {
  let d = '', pen = false;
  values.forEach((v, i) => {
    if (v !== null) d += `${pen ? 'L' : 'M'}${place.x(i).toFixed(1)} ${place.y(v).toFixed(1)}${pen ? '' : 'h2'}`; // h2: seen also where it stays alone
    pen = v !== null;
  });
  return d;
}

// Returns the index of the sample nearest to the pointer.
const pointedAt = at => at.reduce((best, t, i) => Math.abs(t - pointed.at_s) < Math.abs(at[best] - pointed.at_s) ? i : best, 0);

// Returns the top of a value axis: an even, round number, so that its half is a whole number too.
function axisTop(most) {
  const power = 10 ** Math.floor(Math.log10(Math.max(most, 1)));
  return [2, 4, 6, 8, 10].map(n => n * power).concat(power > 1 ? [power, 3 * power] : []).sort((a, b) => a - b).find(top => top >= most);
}

// Returns a few round times of day in the span, each with its distance from the left edge as a fraction.
function timeTicks(span, now) {
  const step = [60, 120, 300, 600, 900].find(s => span / s <= 4), ticks = [];
  for (let t = Math.floor(now / step) * step; t >= now - span; t -= step)
    ticks.unshift({ left: 1 - (now - t) / span, text: timeOfDay(t * 1000).slice(0, 5) });
  return ticks;
}

const timeAxis = ticks => make('div', { class: 'times' }, ...ticks.map(({ left, text }) => make('span', { style: `left: ${100 * left}%` }, text)));

function point(to) {
  pointed = to;
  showCharts(last.o.history, last.o.now_s);
}

// The legend has the values of the sample under the pointer, or else of the last one.
function chart(title, series, text, at, now) {
  const span = spanOf(at, now), most = Math.max(...series.flatMap(s => s.values.filter(v => v !== null)), 0), top = axisTop(most), ticks = timeTicks(span, now);
  const place = { x: i => WIDTH - (now - at[i]) / span * WIDTH, y: v => HEIGHT - 1 - v / top * (HEIGHT - 2) }, values = [top, top / 2, 0];
  const isPointed = pointed?.title === title && at.length > 0, i = isPointed ? pointedAt(at) : at.length - 1;
  const upright = (x, style = '') => draw('line', { x1: x, x2: x, y1: 0, y2: HEIGHT, class: style });
  const onpointermove = e => {
    const box = e.currentTarget.getBoundingClientRect();
    point({ title, at_s: now - span * (1 - (e.clientX - box.left) / box.width) });
  };
  return make('div', { class: 'chart' }, make('h3', {}, title, make('span', {}, isPointed ? timeOfDay(at[i] * 1000) : most ? `max ${text(most)}` : '')),
    make('div', { class: 'values' }, ...values.map(v => make('span', {}, text(v).replace(/\.0+(?!\d)/, '')))),
    draw('svg', { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': title, onpointermove, onpointerleave: () => point(null) },
      ...values.map(place.y).map(y => draw('line', { x1: 0, x2: WIDTH, y1: y, y2: y })), ...ticks.map(t => upright(t.left * WIDTH)),
      ...series.map(s => draw('path', { d: line(s.values, place), class: s.name })), isPointed ? upright(place.x(i), 'cursor') : ''),
    timeAxis(ticks), make('div', { class: 'legend' }, ...series.map(s => make('span', {}, make('i', { class: s.name }), `${s.name} ${shown(s.values[i], text)}`))));
}

function showCharts(history, now) {
  const of = field => KINDS.map(name => ({ name, values: history[name][field] })).filter(s => s.name === 'read' || s.name === 'write' || s.values.some(v => v));
  put('charts',
    chart('Requests', of('rate'), rate, history.at_s, now),
    chart('Latency, median', of('p50_us'), latency, history.at_s, now),
    chart('Latency, 99th percentile', of('p99_us'), latency, history.at_s, now),
    chart('Failed requests', [{ name: 'failures', values: history.failures }], rate, history.at_s, now));
  put('hints-chart', chart('Hints stored on this node', [{ name: 'hints', values: history.hints }], n => whole(Math.round(n)), history.at_s, now));
}

// --- Tables, slow queries, clients, what is under way

function showTables(tables) {
  const requests = t => t.reads_rate + t.writes_rate, ever = t => t.reads + t.writes, isSystem = t => /^system[._]/.test(t.key);
  const orders = { requests: (a, b) => requests(b) - requests(a) || isSystem(a) - isSystem(b) || ever(b) - ever(a), size: (a, b) => b.bytes - a.bytes };
  choices.order ||= 'requests';
  showList('tables', [['table', t => labelled(t.key)], ['reads', t => shown(t.reads_rate, rate), 'number'], ['writes', t => shown(t.writes_rate, rate), 'number'],
    ['total requests', t => whole(ever(t)), 'number'], ['on disk', t => size(t.bytes), 'number']],
  tables.filter(t => !isSystem(t) || requests(t) || t.bytes).sort(orders[choices.order]), 'No tables.', 'Sort by', choice('order', 'requests', 'requests'), choice('order', 'size', 'size'));
}

// One row of those that several shards tell.
function merged(rows, keyOf, merge) {
  const all = new Map();
  for (const r of rows) {
    const key = JSON.stringify(keyOf(r));
    all.set(key, all.has(key) ? { ...all.get(key), ...merge(all.get(key), r) } : { ...r, key });
  }
  return [...all.values()];
}

function showSlow(shards) {
  const rows = merged(shards.flatMap(s => s.slow), q => [q.text, q.keyspace, q.in_batch],
    (a, b) => ({ count: a.count + b.count, max_us: Math.max(a.max_us, b.max_us), ago_us: Math.min(a.ago_us, b.ago_us) }));
  const bound = shards[0].slow_us, remark = q => [q.in_batch ? 'last statement of a batch' : '', q.text.includes(`${q.keyspace}.`) ? '' : q.keyspace].filter(Boolean).join(', ');
  showList('slow', [['statement', q => [make('code', {}, q.text), ' ', make('small', {}, remark(q))]], ['count', q => whole(q.count), 'number'], ['slowest', q => latency(q.max_us), 'number'],
    ['last seen', q => `${duration(q.ago_us / 1e6)} ago`, 'number']], rows.sort((a, b) => a.ago_us - b.ago_us),
  bound ? `No query has taken longer than ${latency(bound)}.` : 'Slow queries are not recorded, because slow_query_log_timeout is 0.', `Queries that took longer than ${latency(bound)}.`);
}

function clientsOf(shards) {
  return merged(shards.flatMap(s => s.clients), c => [c.address, c.user, c.driver_name, c.driver_version, c.tls, c.dynamodb],
    (a, b) => ({ connections: a.connections + b.connections, requests: a.requests + b.requests }));
}

function showClients(clients, others) {
  showList('clients', [['address', c => [c.address, make('small', {}, (c.dynamodb ? ' DynamoDB' : '') + (c.tls ? ' TLS' : ''))]], ['role', c => c.user], ['driver', c => `${c.driver_name} ${c.driver_version}`.trim()],
    ['connections', c => whole(c.connections), 'number'], ['requests', c => shown(c.requests_rate, rate), 'number']],
  clients.sort((a, b) => b.requests_rate - a.requests_rate || b.connections - a.connections), 'No clients are connected.', others ? `${count(others, 'more connection')} from other clients.` : '');
}

let watched = new Map(); // for each operation, the time and the fraction at which the page first saw it, and its latest fraction

// Gives each operation its time left, at the pace that the page has seen. A fraction that falls by much belongs to a new step.
function addTimeLeft(operations, now) {
  const before = watched;
  watched = new Map();
  for (const x of operations.filter(x => Number.isFinite(x.fraction))) {
    const key = x.id || x.name, old = before.get(key), first = old && old.latest - 0.1 < x.fraction ? old : { at_s: now, fraction: x.fraction };
    watched.set(key, { ...first, latest: x.fraction });
    if (x.fraction > first.fraction && x.fraction < 0.99) x.left_s = (1 - x.fraction) * (now - first.at_s) / (x.fraction - first.fraction);
  }
  return operations;
}

function operationsOf(o, { replication }, { nodes, tasks }, backups) {
  return addTimeLeft([
    ...o.members.filter(m => m.progress).map(m => ({ name: `${m.address} ${{ JOINING: 'is joining', LEAVING: 'is leaving', MOVING: 'is moving' }[m.state] || 'has missed ranges'}`,
      fraction: m.fraction, text: m.progress })),
    ...(replication ? [{ name: 'Replication change', text: replication }] : []),
    ...Object.entries(tasks).map(([name, t]) => ({ name, fraction: t.fraction < 0 ? null : t.fraction, text: `running on ${count(t.shards, 'shard')}` })),
    ...backups.jobs.map(j => ({ name: `${j.command} ${j.directory} ${j.tag || ''}`, fraction: j.fraction || null, text: `${j.phase}, ${size(j.bytes)} in ${duration(j.seconds)}` })),
    ...nodes.flatMap(n => n.repairs.filter(r => !r.moves).map(r => ({ name: `${r.automatic ? 'Automatic repair' : 'Repair'} of ${r.keyspace}`, id: r.id, automatic: r.automatic, host_id: n.host_id, repairs: r.keyspace,
      fraction: r.progress.percent / 100, text: `on ${n.address}, ${count(r.progress.rows_moved, 'row')} transferred in ${duration(Math.max(0, o.now_s - r.started_ms / 1000))}` })))], o.now_s);
}

function progressOf(x) {
  if (!Number.isFinite(x.fraction)) return [x.text];
  return [make('progress', { value: x.fraction }), `${percent(100 * x.fraction)}${x.left_s ? `, about ${duration(x.left_s)} left` : ''}; ${x.text}`];
}

function showRunning(operations, { missing, error }) {
  const none = error ? `Not known: ${error}.`
    : `No operations are running${missing.length ? ' on the nodes that report' : ''}.`;
  showList('running', [['operation', x => labelled(x.name)], ['progress', progressOf]],
    operations, none);
}

// --- Backups

// A fact: [its name, its content, a class].
const facts = list => make('dl', {}, ...list.filter(Boolean).flatMap(([name, content, style = '']) =>
  [make('dt', { 'data-key': name }, name), make('dd', { class: style, 'data-fact': name, 'data-key': name }, ...[content].flat())]));

function showBackups({ continuous: c }, now) {
  if (!c) return put('backups', note('Continuous backup is off. nodetool listbackups lists the backups at a location.'));
  const moment = ms => ms ? `${new Date(ms).toISOString().slice(0, 19)}Z, ${duration(Math.max(0, now - ms / 1000))} ago` : 'the first base backup is not complete';
  put('backups', facts([['Restorable up to', moment(c.restorable_ms)], c.problem && ['Problem', c.problem, 'bad'], c.base_ms && ['Newest base', moment(c.base_ms)], ['Location', c.directory],
    ['Schedule', `a base ${c.by_volume ? 'when the logs reach half its size, or after' : 'every'} ` +
      `${duration(c.base_interval_s)}, kept for ${duration(c.keep_s)}`]]));
}

// --- Hints

function showHints(members, { nodes, missing, error }) {
  const name = id => members.find(m => m.host_id === id)?.address ?? id;
  const hints = merged(nodes.flatMap(n => n.hints.map(h => ({ ...h, holders: [n.address] }))), h => h.host_id,
    (a, b) => ({ count: a.count + b.count, oldest_s: Math.max(a.oldest_s, b.oldest_s), holders: [...a.holders, ...b.holders] }));
  const columns = [['target node', h => name(h.host_id)], ['stored on', h => h.holders.length > 2 ? count(h.holders.length, 'node') : h.holders.join(', ')],
    ['hints', h => whole(h.count), 'number'], ['oldest', h => duration(h.oldest_s), 'number']];
  const [first, more] = fold('hints', hints);
  put('hints', missingNote({ missing, error }, 'missing-hints'),
    hints.length ? table(columns, first) : error ? '' : note(`No hints are pending${missing.length ? ' on the nodes that report' : ''}.`), toolbar(more));
}

// --- Repair

// Returns the class and the description of a part of the ring. The age of one that was never repaired is that of its table.
// A table without grace is never overdue.
function heatOf(age, grace, isRepaired) {
  const share = grace ? Math.max(0, age) / grace : 0;
  if (!isRepaired) return [share > 1 ? 'late' : 'never', `never repaired with all replicas; created ${duration(age)} ago`];
  return [share > 1 ? 'late' : `a${Math.min(3, Math.floor(share * 4))}`, `repaired ${duration(age)} ago, ${grace ? `${Math.round(share * 100)} % of gc_grace` : 'gc_grace is 0'}`];
}

const HEAT_KEY = [['a0', 'under 25 % of gc_grace'], ['a1', '25–50 %'], ['a2', '50–75 %'], ['a3', '75–100 %'], ['late', 'overdue'], ['never', 'never repaired'], ['none', 'not reported']];
const severity = style => ['none', 'a0', 'a1', 'a2', 'never', 'a3', 'late'].indexOf(style);

function ringPart(keyspace, part) {
  if (!part) return { style: 'none', text: 'no replica has reported' };
  const [table, age, grace, isRepaired] = part, [style, text] = heatOf(age, grace, isRepaired);
  return { style, text: `${tableName(keyspace, table)}: ${text}` };
}

function repairRing({ name, parts, oldest: { at } }, now) {
  const oldest = at ? duration(Math.max(0, now - at)) : 'never';
  return draw('svg', { viewBox: '-50 -50 100 100', role: 'img', 'aria-label': `Oldest repair of ${name}: ${oldest}` },
    ...parts.map((p, i) => draw('path', { d: arc((i + 0.06) / parts.length, (i + 0.94) / parts.length, 43), class: p.style }, draw('title', {}, p.text))),
    draw('text', { y: 2, 'font-size': 15, 'font-weight': 600 }, oldest), draw('text', { y: 15, 'font-size': 9 }, 'oldest repair'));
}

// A forced repair has the time 0, and does not wait for a window.
function nextRepair(keyspace, next, node, now) {
  const obstacle = !node.enabled ? 'automatic repair is off' : node.paused ? 'paused' : next.at && !node.in_window ? 'waits for a repair window'
    : { replica_down: 'waits for a replica that is down', backing_off: 'waits to retry',
      due: next.at ? '' : 'waits for its turn, which takes a minute after a restart' }[next.state];
  return `${tableName(keyspace, next.table)}, due ${next.at > now ? `in ${duration(next.at - now)}` : 'now'} on ${node.address}${obstacle ? ` (${obstacle})` : ''}`;
}

// A button that does what nodetool autorepair ACTION --cluster does.
const scheduleButton = (label, action, args, outcomeOf) => commandButton(label, 'autorepair', { action, ...args, run_on: 'all' }, outcomeOf);

// A failure no longer counts once all ranges have been repaired after it.
const isUnmended = (k, failed) => Boolean(failed) && !(k.oldest.at >= Math.floor(failed.at));
const hasFailed = k => isUnmended(k, k.failed) || (k.manual?.state === 'failed' && isUnmended(k, k.manual));

function repairCard(k, nodes, now) {
  const { name: keyspace, next, failed, manual, forced } = k, [running, more] = fold(`repairs of ${keyspace}`, k.running, 3);
  const nodeOf = x => nodes.find(n => n.host_id === x.host_id), when = x => `${duration(Math.max(0, now - x.at))} ago on ${nodeOf(x).address}`;
  const cancelled = done(`The repair of ${keyspace} was cancelled.`), isManualBad = manual?.state === 'failed' && isUnmended(k, manual);
  return make('article', { 'data-keyspace': keyspace, 'data-key': keyspace }, repairRing(k, now), make('div', {}, make('h3', {}, keyspace), facts([
    forced && ['Requested', [`${count(forced, 'range')} left`, scheduleButton('Cancel all', 'cancel', { keyspace }, cancelled)]],
    ...running.map(x => ['Running', [...progressOf(x), commandButton('Cancel', 'repair_cancel', { id: x.id, run_on: x.host_id }, cancelled)]]),
    ['Next', next ? nextRepair(keyspace, next, nodeOf(next), now) : 'nothing is scheduled'],
    isUnmended(k, failed) && ['Failed', `${tableName(keyspace, failed.table)}, ${when(failed)}: ${labelled(failed.error)}`, 'bad'],
    manual && ['Manual', `${manual.state} ${when(manual)}${isManualBad ? `: ${labelled(manual.error)}` : manual.state === 'failed' ? '; repaired since' : ''}`, isManualBad ? 'bad' : '']]),
  toolbar(k.tables.length ? choice(`tables of ${keyspace}`, true, count(k.tables.length, 'table')) : '', more,
    nodes.some(n => n.enabled) ? scheduleButton('Repair all nodes', 'force', { keyspace, primary: true }, answer => forcedRepair(keyspace, answer)) : '',
    k.tables.length ? commandButton('Repair this node', 'repair', { keyspace, options: { incremental: true } }, answer => manualRepair(keyspace, answer)) : '')));
}

// The tables that need repair most come first. Hundreds of rows would take seconds to draw.
function heatTable({ name, tables: all }, now) {
  const age = t => now - (t.oldest_s ?? t.born_s);
  const urgency = t => severity(heatOf(age(t), t.gc_grace_s, t.oldest_s !== null)[0]);
  all.sort((a, b) => urgency(b) - urgency(a) || age(b) - age(a));
  const [tables, more] = fold(`heat of ${name}`, all);
  const rows = tables.map(t => make('tr', { 'data-table': `${t.keyspace}.${t.table}`, 'data-key': `${t.keyspace}.${t.table}` }, make('td', {}, labelled(`${t.keyspace}.${t.table}`)),
    make('td', { class: 'number' }, duration(t.gc_grace_s)), ...t.bins.map((b, i) => {
      const [style, text] = b === false ? ['none', 'not replicated on this node'] : heatOf(now - (b ?? t.born_s), t.gc_grace_s, b !== null);
      return make('td', { class: `cell ${style}` }, make('div', { title: labelled(`${t.keyspace}.${t.table}, part ${i + 1} of ${t.bins.length}: ${text}`) }));
    }), make('td', { 'data-label': 'oldest' }, t.oldest_s === null ? 'never' : `${duration(now - t.oldest_s)} ago`)));
  return make('div', { class: 'heat', 'data-key': name }, make('table', {},
    make('tr', { class: 'head' }, make('th', {}, 'table'),
      make('th', { class: 'number' }, 'gc_grace'),
      make('th', { colspan: tables[0].bins.length }, "this node's token ranges, from −2⁶³ to 2⁶³"),
      make('th', {}, 'oldest')), ...rows), toolbar(more));
}

// Users' keyspaces come first, and among them those that have failed or need repair most.
function repairedKeyspaces(o, { keyspaces }, operations) {
  const urgency = k => hasFailed(k) ? severity('late') : Math.max(...k.parts.map(p => severity(p.style)));
  return Object.entries(keyspaces).map(([name, k]) => ({ ...k, name, parts: k.parts.map(p => ringPart(name, p)), tables: o.repair.filter(t => t.keyspace === name), running: operations.filter(x => x.repairs === name) }))
    .sort((a, b) => isSystemKeyspace(a.name) - isSystemKeyspace(b.name) || urgency(b) - urgency(a) || a.name.localeCompare(b.name));
}

function scheduleNote(nodes) {
  const states = nodes.map(n => !n.enabled ? 'off' : n.paused ? 'paused' : 'on'), present = ['on', 'paused', 'off'].filter(s => states.includes(s));
  const running = sum(nodes.map(n => n.running)), late = nodes.filter(n => n.overdue).length;
  const parts = [...present.map(s => `${s} (${count(states.filter(x => x === s).length, 'node')})`), running && `${count(running, 'range')} in progress`, late && `overdue on ${count(late, 'node')}`];
  const line = note(`Automatic repair: ${parts.filter(Boolean).join(', ')}.`, states.every(s => s === 'on') && !late ? '' : 'attention');
  if (present.includes('on')) line.append(scheduleButton('Pause', 'pause', {}, done('No node starts automatic repairs until you resume them.')));
  if (present.includes('paused')) line.append(scheduleButton('Resume', 'resume', {}, done('Automatic repair has resumed on all nodes.')));
  return line;
}

function missingNote({ missing, error }, id = 'missing') {
  const [first, more] = fold(id, missing, 3);
  if (error) return note(`Not known: ${error}.`, 'attention');
  return first.length ? make('p', { class: 'empty attention', id }, `No report from ${first.map(n => `${n.address} (${n.error})`).join(', ')}.`, more) : '';
}

function showRepair(o, cluster, operations) {
  const [keyspaces, more] = fold('repair', repairedKeyspaces(o, cluster, operations), 6);
  const opened = keyspaces.filter(k => choices[`tables of ${k.name}`]);
  $('operator').hidden = keyspaces.length === 0;
  if (keyspaces.length === 0) return put('repair', missingNote(cluster) || note('No table has more than one replica.'));
  put('repair', scheduleNote(cluster.nodes), missingNote(cluster),
    make('div', { class: 'cards' }, ...keyspaces.map(k => repairCard(k, cluster.nodes, o.now_s))),
    toolbar(more), ...opened.filter(k => k.tables.length).map(k => heatTable(k, o.now_s)),
    make('div', { class: 'key heat' }, ...HEAT_KEY.map(([style, text]) => make('span', {}, make('span', { class: `cell ${style}` }, make('div')), text))));
}

// --- Events

const EVENTS_PERIOD_MS = 10000, EVENTS_SHOWN = 15;

function eventTime(ms) {
  const date = new Date(ms), isToday = date.toDateString() === new Date().toDateString();
  return make('time', { title: date.toISOString() }, `${isToday ? '' : `${date.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' })} `}${timeOfDay(ms)}`);
}

function showEvents() {
  const { rows, missing, error } = timeline;
  const problem = error ? note(`The events could not be ${rows ? 'updated' : 'loaded'}: ${error}.`, 'attention') : '';
  if (!rows) return put('events', problem || note('Loading.'));
  const kinds = [...new Set(rows.map(r => r.kind))].filter(kind => kind !== 'gap').sort();
  if (!kinds.includes(choices.kind)) choices.kind = 'all';
  const [first, more] = fold('events', rows.filter(r => choices.kind === 'all' || [choices.kind, 'gap'].includes(r.kind)), EVENTS_SHOWN);
  const columns = [['time', r => eventTime(r.at_ms)], ['kind', r => r.kind], ['event', r => labelled(r.text)],
    ['reported by', r => r.nodes_count > 1 ? make('span', { title: `first by ${r.node}` }, count(r.nodes_count, 'node')) : r.node]];
  put('events', problem, missingNote({ missing }, 'missing-events'), toolbar(...(kinds.length > 1 ? ['all', ...kinds].map(k => choice('kind', k, k)) : [])),
    rows.length ? table(columns, first, r => ({ class: r.kind === 'gap' ? 'gap' : r.level === 'warn' ? 'warn' : '', 'data-key': `${r.node} ${r.text}` })) : note('No events have been reported.'), toolbar(more));
}

// The rest of the page neither waits for this request nor fails with it.
async function refreshEvents() {
  if (performance.now() < timeline.next_at) return;
  timeline.next_at = Infinity;
  try {
    const { events, missing = [], error } = JSON.parse(await ask('events?run_on=all'));
    Object.assign(timeline, error ? { error } : { rows: events, missing, error: null });
  } catch (e) {
    timeline.error = e.message;
  }
  timeline.next_at = performance.now() + EVENTS_PERIOD_MS;
  show();
}

// --- Commands

const DONE_SHOWN_MS = 10000;
const done = text => () => ({ text, until: performance.now() + DONE_SHOWN_MS });
const bad = text => ({ text, style: 'bad' });

// The nodes count the ranges that are still forced. They also end if somebody cancels them, or a node restarts.
function forcedRepair(keyspace, { units }) {
  if (units === 0) return bad(`Nothing will be repaired, because automatic repair is off for the tables of ${keyspace}. Use "Repair this node" on each node.`);
  const since_s = Math.floor(last.o.now_s + (posted_at - last.at) / 1000) - 1;
  return { follow: ({ o, cluster, operations }) => {
    const k = cluster.keyspaces[keyspace];
    if (k?.forced) {
      const running = sum(operations.filter(x => x.repairs === keyspace && x.automatic).map(x => x.fraction)), waits = k.next?.at === 0 && !running;
      return { fraction: Math.max(0, Math.min(1, (units - k.forced + running) / units)), style: isUnmended(k, k.failed) ? 'bad' : '',
        text: `the repair of ${keyspace} has ${count(k.forced, 'range')} left${waits ? `. Next: ${nextRepair(keyspace, k.next, cluster.nodes.find(n => n.host_id === k.next.host_id), o.now_s)}` : ''}.` };
    }
    if (cluster.error || cluster.missing.length) return { fraction: null, text: `The repair of ${keyspace} cannot be followed, because not all nodes report.`, style: 'bad' };
    return k?.oldest.at >= since_s ? { text: `The repair of ${keyspace} has completed.` } : bad(`The repair of ${keyspace} has ended, but not all of its ranges were repaired.`);
  } };
}

function manualRepair(keyspace, { id, message }) {
  if (!id) return bad(message);
  return { follow: ({ cluster, operations }) => {
    const running = operations.find(x => x.id === id), ended = cluster.keyspaces[keyspace]?.manual;
    if (running) return { ...running, text: `the repair of ${keyspace} is running ${running.text}.` };
    if (ended?.id !== id) return bad(`The result of the repair of ${keyspace} is not known: see nodetool repair_admin list --all.`);
    return ended.state === 'failed' ? bad(`The repair of ${keyspace} has failed: ${labelled(ended.error)}`) : { text: `The repair of ${keyspace} ${ended.state === 'completed' ? 'has' : 'was'} ${ended.state}.` };
  } };
}

// Only answers to later questions know of a command. What follow() returns is final unless it has a fraction.
function currentOutcome() {
  if (outcome?.until < performance.now()) outcome = null;
  if (!outcome?.follow) return outcome;
  if (failure) return bad('The repair cannot be followed while this node does not answer.');
  const now = last.asked_at > posted_at ? outcome.follow(last) : { fraction: null, text: 'The repair was requested.' };
  return 'fraction' in now ? now : outcome = now;
}

function showOutcome() {
  const x = currentOutcome();
  $('outcome').className = x?.style ?? '';
  put('outcome', ...(x ? [make('span', {}, ...progressOf(x)), button('close', 'Close', () => { outcome = null; show(); })] : []));
}

// Returns the answer, or null if the outcome is an error.
async function post(command, args, authorization) {
  try {
    const answer = await fetch(`${location.origin}/api/v1/${command}`, { method: 'POST', credentials: 'omit', body: JSON.stringify(args),
      headers: { Authorization: authorization, 'Content-Type': 'application/json' }, signal: AbortSignal.timeout(WAIT_MS) });
    const result = await answer.json();
    if (answer.ok) return result;
    if (answer.status === 401) operator = null;
    outcome = bad(result.error);
  } catch (e) {
    outcome = bad(`The node has not answered (${e.message}).`);
  }
  return null;
}

// outcomeOf() takes the command's answer. A button that is `disabled` would lose the focus.
function commandButton(label, command, args, outcomeOf) {
  return operator ? button([command, args], label, async () => {
    if (isPosting) return;
    [isPosting, outcome] = [true, null];
    show();
    const answer = await post(command, args, operator.authorization);
    [isPosting, posted_at] = [false, performance.now()];
    if (answer) outcome = outcomeOf(answer);
    show();
    await refresh();
  }, { class: 'command', 'data-command': args.action || command, 'aria-disabled': isPosting }) : '';
}

function showLogin(hasRoles) {
  $('login').hidden = Boolean(operator) || !isSecureContext;
  $('logout').hidden = !operator;
  $('role').hidden = !hasRoles;
  $('secret').placeholder = $('secret').ariaLabel = hasRoles ? 'password' : 'content of admin.token';
  put('who', operator ? `Logged in as ${operator.name}.` : isSecureContext ? 'Log in to control repairs:' : 'To control repairs, open this page over HTTPS or on a loopback address.');
}

$('login').addEventListener('submit', async event => {
  event.preventDefault();
  const name = $('role').value, secret = $('secret').value;
  const candidate = last.activity.has_roles ? { name, authorization: `Basic ${btoa(String.fromCharCode(...new TextEncoder().encode(`${name}:${secret}`)))}` }
    : { name: 'owner', authorization: `Bearer ${encodeURIComponent(secret.trim())}` };
  $('secret').value = '';
  outcome = null;
  if (await post('login', {}, candidate.authorization)) operator = candidate;
  show();
});

$('logout').addEventListener('click', () => {
  operator = outcome = null;
  show();
});

// --- Asking

// A button that has moved to another place keeps the focus too.
function show() {
  const focused = document.activeElement?.dataset.key;
  showStatus();
  if (last) showAnswers();
  if (focused && document.activeElement === document.body) document.querySelector(`button[data-key="${CSS.escape(focused)}"]`)?.focus({ preventScroll: true });
}

function showAnswers() {
  const { o, activity, availability, backups, cluster, operations, tables, clients } = last;
  showNode(o);
  showHealth(o.health);
  showLinks();
  showTotals(o.members);
  showRing(o.members, o.ownership);
  showCharts(o.history, o.now_s);
  showTables(tables);
  showSlow(activity.shards);
  showClients(clients, sum(activity.shards.map(s => s.other_connections)));
  showRunning(operations, cluster);
  showReplication(o.members, availability);
  showEvents();
  showRoundTrips(cluster.nodes);
  showBackups(backups, o.now_s);
  showHints(o.members, cluster);
  showRepair(o, cluster, operations);
  showLogin(activity.has_roles);
  showOutcome();
}

// A command that the node's state forbids (409) is answered with its error, which its section shows.
async function ask(command) {
  const answer = await fetch(`${location.origin}/api/v1/${command}`, { cache: 'no-store', signal: AbortSignal.timeout(WAIT_MS) });
  if (!answer.ok && answer.status !== 409) throw new Error(`status ${answer.status}`);
  return answer.text();
}

async function askAll(asked_at) {
  const texts = [await ask('maintenance?run_on=all'), await ask('overview'), await ask('activity'), await ask('availability'), await ask('backupstatus')];
  const [reports, o, activity, availability, backups] = texts.map(t => JSON.parse(t));
  const cluster = { keyspaces: {}, tasks: {}, nodes: [], missing: [], ...reports };
  Object.setPrototypeOf(cluster.keyspaces, null); // a keyspace may be named "constructor"
  const at = performance.now(), seconds = last && (at - last.at) / 1000;
  const tables = o.tables.map(([keyspace, name, reads, writes, bytes]) => ({ key: `${keyspace}.${name}`, reads, writes, bytes }));
  return { o, activity, availability, backups, cluster, asked_at, at, bytes: sum(texts.map(t => t.length)), operations: operationsOf(o, activity, cluster, backups),
    tables: addRates(tables, last?.tables, seconds, 'reads', 'writes'), clients: addRates(clientsOf(activity.shards), last?.clients, seconds, 'requests') };
}

async function refresh() {
  const isFirst = !last, asked_at = performance.now();
  const result = await askAll(asked_at).then(answers => [answers, null], e => [last, e.message]);
  if (asked_at < settled_at) return; // a later refresh has overtaken this one
  [last, failure, settled_at] = [...result, asked_at];
  show();
  if (failure) return;
  const position = isFirst && goToSection();
  refreshEvents().then(() => position === scrollY && goToSection());
  document.body.dataset.loaded = 'yes';
}

// A hidden tab costs the node nothing.
function poll() {
  if (document.hidden && (last || failure))
    return document.addEventListener('visibilitychange', poll, { once: true });
  showStatus();
  const watch = setInterval(() => failure || showStatus(), 1000);
  refresh().finally(() => {
    clearInterval(watch);
    setTimeout(poll, periodMs());
  });
}

poll();
