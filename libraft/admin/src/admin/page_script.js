// The part that both pages share. A page asks each member and shows the answers. It diagnoses nothing itself.
const kSeverities = ["critical", "warning", "notice"];
const kBase = location.href.replace(/\/ui\/?([?#].*)?$/, "");
const kGroup = new URLSearchParams(location.search).get("group");

// --- Elements and text -----------------------------------------------------------------------------------------------

const find = selector => document.querySelector(selector);
const make = (tag, content = [], attributes = {}) => {
  const isShape = ["g", "line", "circle", "text"].includes(tag);
  const element = isShape ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  for (const child of [content].flat()) element.append(child);
  return element;
};
/// Leaves equal contents alone, so that they keep the selection and the focus.
const fill = (selector, content) => {
  const [shown, fresh] = [find(selector), make("div", content)];
  if (shown.innerHTML !== fresh.innerHTML) shown.replaceChildren(...fresh.childNodes);
};
const pause = time => new Promise(done => setTimeout(done, time));
const count = (number, noun) => `${number.toLocaleString()} ${noun}${number === 1 ? "" : "s"}`;
const byName = (a, b) => a.id.localeCompare(b.id, undefined, {numeric: true});
/// Returns a member as the library names it in a sentence.
const nameOf = id => /^\d+$/.test(id) ? `${kNoun} ${id}` : id;
const sentence = text => text.replace(/^(node|host) /, word => word[0].toUpperCase() + word.slice(1));

function sizeText(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${["bytes", "KiB", "MiB", "GiB", "TiB"][power]}`;
}

function versionsText({clusterVersion, newestClusterVersion, stateMachineVersion}) {
  if (clusterVersion === undefined) return "";
  return `cluster version ${clusterVersion}` + (newestClusterVersion > clusterVersion ? ` of ${newestClusterVersion}` : "") +
         (stateMachineVersion ? `, state machine ${stateMachineVersion}` : "");
}

const unfolded = new Set();
/// Returns the first items, and a button that shows the rest from the next drawing on.
function folded(key, items, shownMax) {
  if (items.length <= shownMax || unfolded.has(key)) return items;
  const more = make("button", `and ${(items.length - shownMax).toLocaleString()} more`, {class: "more"});
  more.onclick = () => {
    unfolded.add(key);
    draw();
  };
  return [...items.slice(0, shownMax), more];
}

// --- Asking ----------------------------------------------------------------------------------------------------------

/// If this member has TLS, the others have it too.
const withOwnScheme = url => url.replace(/^http:/, location.protocol);
/// On the page of a group, each request names the group.
const inGroup = path => kGroup === null ? path
    : `${path}${path.includes("?") ? "&" : "?"}group=${encodeURIComponent(kGroup)}`;
const linkToPage = (text, url, path) => /^https?:/.test(url) ? make("a", text, {href: withOwnScheme(url) + path}) : text;

async function ask(url, path) {
  const reply = await fetch(withOwnScheme(url) + inGroup(path), {cache: "no-store", signal: AbortSignal.timeout(kPatience)});
  if (!reply.ok) throw new Error(reply.status);
  return reply;
}

/// The page shows the cluster of the member that has served it. An answer lacks the ids that are not settled yet.
const cluster = {cluster: undefined, founder: undefined, placement: undefined};
const isForeign = answer => Object.entries(cluster).some(([name, id]) => id && answer[name] && answer[name] !== id);

/// A node or host. Invariant: `answer` is from this member of this cluster.
class Member {
  answer = null;  // the last one
  mismatch = "";  // a sentence while somebody else answers at its URL
  homeUrl = "";   // set if it has served this page
  #urls = [];
  #misses = 0;
  #isAsked = false;

  /// `id` is its name. `node` is its id in hexadecimal, which stays if the name changes; older releases do not tell it.
  constructor(id, node) { Object.assign(this, {id, node, url: ""}); }

  is(id, node) { return node && this.node ? node === this.node : id === this.id; }
  get isLost() { return this.#misses >= 2; }
  /// Null unless the member answers now.
  get now() { return this.isLost || this.mismatch ? null : this.answer; }
  /// A sentence about why the page cannot show the member, or nothing.
  get absence() { return this.mismatch || (this.isLost ? sentence(`${nameOf(this.id)} does not answer this page.`) : ""); }

  /// The member is asked at these URLs in turns until it answers, because it may have moved.
  lookAt(urls) {
    const all = [...new Set([this.homeUrl, ...urls].filter(Boolean))];
    if (all.length > 0) this.#urls = all;
    if (!this.#urls.includes(this.url)) this.url = this.#urls[0] ?? "";
  }

  async poll(look) {
    if (this.#isAsked) return;  // it still owes an answer
    this.#isAsked = true;
    const url = this.url;
    const answer = url ? await look(url).catch(() => null) : null;
    this.#isAsked = false;
    this.#misses = answer ? 0 : this.#misses + 1;
    if (answer || this.isLost) this.mismatch = answer ? this.#mismatchOf(answer, url) : "";
    if (answer && url === this.homeUrl && isForeign(answer)) return location.reload();  // it has begun another history
    if (!answer || this.mismatch) return void (this.url = this.#urls[(this.#urls.indexOf(url) + 1) % this.#urls.length] ?? "");
    this.answer = answer;
    if (url === this.homeUrl) for (const name in cluster) cluster[name] ??= answer[name];
  }

  #mismatchOf(answer, url) {
    if (isForeign(answer)) return `${url} leads to ${nameOf(answer.nodeId)} of another cluster.`;
    return this.is(answer.nodeId, answer.node) ? "" : `${url} leads to ${nameOf(answer.nodeId)}, and not to ${nameOf(this.id)}.`;
  }
}

/// A member that hangs must not delay what the others say.
const pollAll = (members, look) => Promise.race([Promise.all(members.map(member => member.poll(look))), pause(kPause)]);

/// Calls `round` for ever. `begin` must succeed once before.
async function run(begin, round) {
  while (!await begin().then(() => true, () => false)) {
    find("#state").className = "lost";
    fill("#state h1", `This ${kNoun} does not answer.`);
    await pause(kPause);
  }
  for (;;) await pause(await round().catch(reportError) ?? kPause);
}

// --- Problems and progress -------------------------------------------------------------------------------------------

/// Returns what the members report, and which of them the page cannot ask. The most serious problem comes first.
function problemsOf(members) {
  const runs = id => members.some(member => member.id === id && member.now);
  const reported = members.toSorted(byName).flatMap(reporter => (reporter.now?.problems ?? []).map(problem =>
      ({...problem, reporter: reporter.id, advice: runs(problem.member) && problem.adviceIfRunning || problem.advice})));
  const absent = members.filter(member => member.absence).map(member =>
      ({kind: "absent", severity: "warning", member: member.id, cause: member.absence, advice: ""}));
  return [...reported, ...absent].sort((a, b) => kSeverities.indexOf(a.severity) - kSeverities.indexOf(b.severity));
}

/// Fills the banner. The causes that share a member and an advice share a line.
function drawState(headline, detail, isServing, problems) {
  const isWrong = problems.some(({severity}) => severity !== "notice");
  find("#state").className = !isServing ? "lost" : isWrong ? "degraded" : "";
  fill("#state h1", headline);
  fill("#state p", detail);
  const lines = [...Map.groupBy(problems, ({member, advice}) => JSON.stringify([member, advice]))];
  fill("#state ul", folded("problems", lines.map(([key, alike]) => {
    const causes = new Set(alike.map(({cause}) => `${cause} `));
    return make("li", [...folded(key, [...causes], 3), make("span", alike[0].advice)], {class: alike[0].severity});
  }), 12));
}

let firstLooks = new Map();  // by the title of the work: {time, done}
/// Returns a line with a bar for each piece of long work that the members report.
function progressLines(members) {
  const work = new Map(members.flatMap(member => member.now?.progress ?? []).map(each => [each.title, each]));
  const [earlier, now] = [firstLooks, performance.now()];
  firstLooks = new Map();
  return [...work.values()].map(({title, unit, done, total}) => {
    const first = earlier.get(title)?.done <= done ? earlier.get(title) : {time: now, done};
    firstLooks.set(title, first);
    const rate = done > first.done ? 1000 * (done - first.done) / (now - first.time) : 0;
    const amount = number => unit === "bytes" ? sizeText(number) : `${(Math.round(10 * number) / 10).toLocaleString()} ${unit}`;
    const facts = [total ? `${unit === "bytes" ? amount(done) : done.toLocaleString()} of ${amount(total)}` : amount(done)];
    if (rate) facts.push(`${amount(rate)}/s`);
    if (rate && total > done) facts.push(`${Math.ceil((total - done) / rate).toLocaleString()} s left`);
    const bar = make("progress", [], {"aria-label": title, ...total && {value: done, max: total}});
    return make("li", [title, bar, make("small", facts.join(", "))], {class: "work"});
  });
}
