// Opens docs/tail.html in a browser and does what it is told line by line on standard input; answers with a line of JSON each.
//   node tail_page.mjs BROWSER URL
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { chromium } = createRequire(`${process.env.PLAYWRIGHT_HOME}/`)("playwright-core");
const [executablePath, url] = process.argv.slice(2);
const quiet = ["--disable-gpu", "--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"];
const browser = await chromium.launch({ executablePath, args: quiet });
const page = await browser.newPage();
const faults = [];
page.on("pageerror", error => faults.push(String(error)));

const steps = {
  async open(query) {
    await page.goto(`${url}?${query}`);
  },
  async login({ user, password }) {
    await page.fill("[name=user]", user);
    await page.fill("[name=password]", password);
    await page.click("button");
  },
  /** Waits until so many records are there; newest first. */
  async rows(count) {
    await page.waitForFunction(wanted => document.querySelectorAll("#records tr").length >= wanted, count, { timeout: 60_000 });
    return page.$$eval("#records tr", rows => rows.map(row => [...row.cells].slice(1).map(cell => cell.textContent)));
  },
  async state(text) {
    await page.waitForFunction(wanted => document.getElementById("state").textContent.includes(wanted), text, { timeout: 60_000 });
  },
  async stop() {
    await page.click("#stop");
  },
  /** The browser's own EventSource. */
  async listen(stream) {
    await page.evaluate(from => {
      window.heard = [];
      window.source = new EventSource(from);
      window.source.onmessage = event => window.heard.push(JSON.parse(event.data).offset);
    }, stream);
  },
  async heard(count) {
    await page.waitForFunction(wanted => window.heard.length >= wanted, count, { timeout: 60_000 });
    return page.evaluate(() => window.heard);
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [step, argument] = JSON.parse(line);
  const answer = await steps[step](argument);
  console.log(JSON.stringify({ answer: answer ?? null, faults }));
}
await browser.close();
