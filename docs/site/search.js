// The search takes a leading hyphen as a request to exclude the word, so it would find no flag.
document.querySelector(".md-search__input").addEventListener("input", ({target}) => {
  const query = target.value.replace(/(^|\s)--(?=\w)/g, "$1");
  if (query !== target.value) target.value = query;
});
