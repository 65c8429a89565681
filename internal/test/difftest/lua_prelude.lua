-- Runs the program in ARGV[1], and returns a trace that depends neither on addresses nor on the order of pairs.
local trace = {}

---@param v any
---@param depth integer
---@return string
local function show(v, depth)
  if type(v) == 'number' then return v ~= v and 'nan' or v == 0 and '0' or ('%.17g'):format(v) end
  if type(v) == 'string' then return '"' .. v:gsub(': 0x%x+', '') .. '"' end
  if type(v) == 'boolean' then return tostring(v) end
  if type(v) ~= 'table' or depth > 3 then return type(v) end
  local items = {}
  for key, value in pairs(v) do items[#items + 1] = show(key, depth + 1) .. '=' .. show(value, depth + 1) end
  table.sort(items)
  return '{' .. table.concat(items, ',') .. '}'
end

---@param ... any
---@return any ...
local function out(...)
  for i = 1, select('#', ...) do trace[#trace + 1] = show(select(i, ...), 0) end
  trace[#trace + 1] = ';'
  return ...
end

-- The metamethods of two objects record their calls.
local meta = {}
for event in ('add sub mul div mod pow unm concat eq lt index newindex call'):gmatch('%a+') do
  meta['__' .. event] = function(...) return #out(event, ...) end
end

local program, problem = loadstring('local out, o, p = ... ' .. ARGV[1], '=program')
if not program then return problem end
out(pcall(program, out, setmetatable({1}, meta), setmetatable({2}, meta)))
return table.concat(trace, ' ')
