# Reads the JUnit report of ctest. Prints a line for each test: passed, failed or skipped, a tab, and the name. For a
# skipped test, another tab and the reason follow if the test gave one.

function unescaped(text) {
  gsub(/&lt;/, "<", text)
  gsub(/&gt;/, ">", text)
  gsub(/&quot;/, "\"", text)
  gsub(/&amp;/, "\\&", text)
  return text
}

/<testcase / {
  split($0, quoted, "\"")
  name = quoted[2]
  outcome = /status="run"/ ? "passed" : "failed"
  reason = ""
}
# ctest also calls a test skipped if its program is missing. That is a failure.
/<skipped message="SKIP_/ { outcome = "skipped" }
outcome == "skipped" && sub(/.*(SKIPPED:?|skipped:) /, "\t") { reason = $0 }
/<\/testcase>/ { print outcome "\t" unescaped(name reason) }
