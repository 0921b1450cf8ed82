package objectstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/highwater-log/highwater/core/event"
	"github.com/highwater-log/highwater/server/retry"
)

// An attempt may take attemptTimeout, plus the time for its bytes at slowestRate per second.
const (
	attempts       = 3
	attemptTimeout = 10 * time.Second
	slowestRate    = 256 << 10
	retryBackoff   = 100 * time.Millisecond
)

// hashPiece is the number of bytes that are hashed without yielding.
const hashPiece = 64 << 10

// bucket is a Store in S3.
type bucket struct {
	client       minio.Core
	name, prefix string        // prefix is "" or ends with a slash
	hashing      chan struct{} // has an element for each piece that is being hashed
	keys         *keyring
	responded    atomic.Bool // a request has had a response, so the endpoint is right
}

func openS3(c Config, name, prefix string) (Store, error) {
	if err := s3utils.CheckValidBucketName(name); err != nil {
		return nil, fmt.Errorf("bucket %q: %w", name, err)
	}
	endpoint, err := url.Parse(cmp.Or(c.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"),
		"https://s3.amazonaws.com"))
	if err != nil || endpoint.Scheme != "http" && endpoint.Scheme != "https" || endpoint.User != nil ||
		strings.Trim(endpoint.Path, "/") != "" {
		return nil, errors.New("the S3 endpoint must be https://HOST[:PORT] or http://HOST[:PORT]")
	}
	secure := endpoint.Scheme == "https"
	transport, err := minio.DefaultTransport(secure)
	if err != nil {
		return nil, err
	}
	transport.MaxIdleConnsPerHost = 2 * maxRequests
	transport.DialContext = (&net.Dialer{Timeout: attemptTimeout / 2, KeepAlive: 15 * time.Second}).DialContext
	transport.ResponseHeaderTimeout = 2 * attemptTimeout
	keys := &keyring{now: time.Now, sources: defaultSources()}
	client, err := minio.NewCore(endpoint.Host, &minio.Options{
		Secure: secure, Transport: transport, MaxRetries: 1,
		Region: cmp.Or(c.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
		Creds:  credentials.New(keys),
	})
	if err != nil {
		return nil, fmt.Errorf("S3 endpoint: %w", err)
	}
	return &bucket{
		client: *client, keys: keys, name: name, prefix: strings.TrimPrefix(prefix+"/", "/"),
		hashing: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
	}, nil
}

// String names the store in messages.
func (b *bucket) String() string {
	return fmt.Sprintf("s3://%s/%s at %s", b.name, b.prefix, b.client.EndpointURL().Host)
}

// do runs an operation that transfers size bytes, and repeats it after errors that may be transient.
func (b *bucket) do(ctx context.Context, op, key string, size int, attempt func(context.Context) error) error {
	n := 0
	return retry.Do(ctx, retry.Backoff{First: retryBackoff, Max: time.Second}, func() (bool, error) {
		n++
		limited, cancel := context.WithTimeout(ctx, attemptTimeout+transferTime(size))
		defer cancel()
		b.keys.prepare(limited)
		err := attempt(limited)
		r := minio.ToErrorResponse(err)
		if err == nil || r.StatusCode != 0 && !isForeign404(&r) {
			b.responded.Store(true)
		}
		if err == nil {
			return false, nil
		}
		final := r.StatusCode/100 == 4 && r.StatusCode != http.StatusTooManyRequests && r.Code != "RequestTimeout" &&
			!isForeign404(&r)
		err = fmt.Errorf("%s s3://%s/%s%s: %w", op, b.name, b.prefix, key, b.explain(err))
		if !final && b.responded.Load() {
			err = unavailableError{err}
		}
		return !final && limited.Err() == nil && n < attempts, err
	})
}

// isForeign404 reports whether a response is a 404 without an S3 error document, as from a proxy whose servers are
// down. The library makes up the code NoSuchKey or NoSuchBucket for it.
func isForeign404(r *minio.ErrorResponse) bool {
	return r.StatusCode == http.StatusNotFound && r.XMLName.Local == ""
}

func (b *bucket) explain(err error) error {
	const sources = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the shared credentials file or the instance's role"
	if failure, ok := errors.AsType[*credentialsError](err); ok {
		return failure
	}
	response := minio.ToErrorResponse(err)
	if isForeign404(&response) {
		return fmt.Errorf("%s responded with status 404, but not as an S3 server: check the endpoint, and the "+
			"servers behind its proxy", b.client.EndpointURL())
	}
	isRejected := response.StatusCode == http.StatusForbidden || response.Code == "ExpiredToken"
	if problem := b.keys.problem(); problem != nil && isRejected {
		return fmt.Errorf("%w; the store then responded with %s: check %s", problem, response.Code, sources)
	}
	switch code := response.Code; code {
	case "NoSuchKey":
		return ErrNotFound
	case "NoSuchBucket":
		return fmt.Errorf("bucket %s does not exist at %s: create it, or correct the URL",
			b.name, b.client.EndpointURL())
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken":
		return fmt.Errorf("the store rejects the credentials (%s): check %s", code, sources)
	case "AccessDenied":
		return fmt.Errorf("access is denied: check that credentials are set (%s), and may get, put, list and delete "+
			"objects", sources)
	case "":
		if request, ok := errors.AsType[*url.Error](err); ok {
			err = request.Err // without the repeated URL
		}
		//nolint:errorlint // not the caller's timeout
		return fmt.Errorf("no response from %s: %v", b.client.EndpointURL(), err)
	default:
		return fmt.Errorf("%s: %w", code, err)
	}
}

func (b *bucket) Get(ctx context.Context, key string, offset int64, dst []byte) (n int, err error) {
	err = b.do(ctx, "get", key, len(dst), func(ctx context.Context) error {
		var options minio.GetObjectOptions
		if err := options.SetRange(offset, offset+int64(max(len(dst), 1))-1); err != nil {
			return err
		}
		body, info, _, err := b.client.GetObject(ctx, b.name, b.prefix+key, options)
		n = 0
		if minio.ToErrorResponse(err).StatusCode == http.StatusRequestedRangeNotSatisfiable {
			return nil
		} else if err != nil {
			return err
		}
		defer func() { _ = body.Close() }() // only read
		if info.Size >= 0 && info.Size < int64(len(dst)) {
			n, err = io.ReadFull(body, dst[:info.Size])
		} else {
			n, err = io.ReadFull(body, dst)
		}
		return err
	})
	return n, err
}

func (b *bucket) Put(ctx context.Context, key string, data []byte, o PutOptions) error {
	sum := b.contentMD5(newBodyReader(ctx, data, o.Spread/2))
	return b.do(ctx, "put", key, len(data), func(ctx context.Context) error {
		options := minio.PutObjectOptions{DisableContentSha256: true}
		if o.IfAbsent {
			options.SetMatchETagExcept("*")
		}
		body := newBodyReader(ctx, data, o.Spread/2)
		defer body.revoke()
		_, err := b.client.PutObject(ctx, b.name, b.prefix+key, body, int64(len(data)), sum, "", options)
		if o.IfAbsent && minio.ToErrorResponse(err).StatusCode == http.StatusPreconditionFailed {
			return nil
		}
		return err
	})
}

// contentMD5 returns the header value for the one checksum that every S3 server verifies. A data object takes over
// 10 ms to hash, so this leaves most processors to the event loops, and yields between pieces.
func (b *bucket) contentMD5(body io.Reader) string {
	hash, piece := md5.New(), make([]byte, hashPiece)
	for n, err := body.Read(piece); err == nil; n, err = body.Read(piece) {
		b.hashing <- struct{}{}
		hash.Write(piece[:n])
		runtime.Gosched()
		<-b.hashing
	}
	return base64.StdEncoding.EncodeToString(hash.Sum(nil))
}

func (b *bucket) list(ctx context.Context, prefix string, o minio.ListObjectsOptions) ([]event.ObjectInfo, error) {
	var list []event.ObjectInfo
	o.Prefix = b.prefix + prefix
	err := b.do(ctx, "list", prefix, listSize(o.MaxKeys), func(ctx context.Context) error {
		list = nil
		for object := range b.client.ListObjectsIter(ctx, b.name, o) {
			if object.Err != nil {
				return object.Err
			}
			key := strings.TrimPrefix(object.Key, b.prefix)
			if o.Recursive && strings.HasSuffix(key, "/") {
				continue // some servers list directories as objects
			}
			list = append(list, event.ObjectInfo{Key: key, Size: object.Size})
			if len(list) == o.MaxKeys {
				return nil
			}
		}
		return ctx.Err() // the iterator ends silently when it is cancelled
	})
	return list, err
}

func (b *bucket) List(ctx context.Context, prefix, after string, limit int) ([]event.ObjectInfo, error) {
	o := minio.ListObjectsOptions{Recursive: true, MaxKeys: limit}
	if after != "" {
		o.StartAfter = b.prefix + after
	}
	return b.list(ctx, prefix, o)
}

func (b *bucket) Directories(ctx context.Context, prefix string) (names []string, err error) {
	list, err := b.list(ctx, prefix, minio.ListObjectsOptions{})
	for _, o := range list {
		if name, ok := strings.CutSuffix(strings.TrimPrefix(o.Key, prefix), "/"); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, err
}

func (b *bucket) Delete(ctx context.Context, keys []string) error {
	return b.do(ctx, "delete", keys[0], deleteSize(len(keys)), func(ctx context.Context) (failure error) {
		objects := make(chan minio.ObjectInfo, len(keys))
		for _, key := range keys {
			objects <- minio.ObjectInfo{Key: b.prefix + key}
		}
		close(objects)
		for result := range b.client.RemoveObjects(ctx, b.name, objects, minio.RemoveObjectsOptions{}) {
			// Unlike S3, Garage reports each key that does not exist.
			if r := minio.ToErrorResponse(result.Err); r.Code != "NoSuchKey" || r.StatusCode != 0 {
				failure = cmp.Or(failure, result.Err)
			}
		}
		return cmp.Or(failure, ctx.Err())
	})
}
